/** Tests the events that watchers of `box.status` receive when leadership moves between instances. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, it } from 'node:test';
import { GREETING_SIZE } from '../../../../runtime/src/net/core/iproto/greeting.ts';
import { key, requestType } from '../../../../runtime/src/net/core/iproto/protocol.ts';
import {
  readReplies,
  requestFrame,
} from '../../../../runtime/src/test-doubles/protocol/iproto-frames.ts';
import { setUuid } from '../../../support/clusters/first-config.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../../support/clusters/local-instance.ts';
import { waitUntil } from '../../../support/wait-until.ts';

/** Watches `box.status` as connectors do: it acknowledges each event, so that the server sends the next one. */
class Watcher {
  /** The `is_ro` value of each event. */
  readonly told: boolean[] = [];
  readonly #socket: Socket;
  #bytes = Buffer.alloc(0);
  #seen = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('error', () => undefined);
    socket.on('data', (chunk: Buffer) => {
      this.#bytes = Buffer.concat([this.#bytes, chunk]);
      this.#read();
    });
  }

  static async open({ port }: LocalInstance): Promise<Watcher> {
    const socket = connect({ host: '127.0.0.1', port });
    const watcher = new Watcher(socket);
    await once(socket, 'connect');
    watcher.#watch();
    return watcher;
  }

  close(): void {
    this.#socket.destroy();
  }

  #watch(): void {
    this.#socket.write(requestFrame(requestType.WATCH, 0, [[key.EVENT_KEY, 'box.status']]));
  }

  #read(): void {
    if (this.#bytes.length <= GREETING_SIZE) return;
    const events = readReplies(this.#bytes.subarray(GREETING_SIZE));
    for (const { body } of events.slice(this.#seen)) {
      this.told.push((body[key.EVENT_DATA] as { readonly is_ro: boolean }).is_ro);
      this.#watch();
    }
    this.#seen = events.length;
  }
}

async function followsPromotion(cluster: LocalCluster): Promise<void> {
  const leader = await cluster.settled(0);
  const follower = cluster.storages[0]?.find((each) => each !== leader);
  assert(follower !== undefined);
  const watchers = await Promise.all([leader, follower].map((each) => Watcher.open(each)));
  const areTold = (count: number) =>
    waitUntil(`each watcher is told ${count} times`, () =>
      watchers.every((watcher) => watcher.told.length === count),
    );
  await areTold(1);
  const { uuid } = await follower.status();
  const body = { replicaSetUuid: setUuid(1), to: uuid };
  assert.equal((await cluster.router.request('POST', '/admin/promote', body)).status, 200);
  await areTold(2);
  assert.deepEqual(
    watchers.map(({ told }) => told),
    [
      [false, true],
      [true, false],
    ],
  );
  for (const watcher of watchers) watcher.close();
}

export function describeStatusWatchers(started: () => LocalCluster): void {
  describe('watchers of box.status', () => {
    it('are notified by both the new leader and the old one', () => followsPromotion(started()));
  });
}
