/**
 * Tests that each mutation takes effect once through leader kills, in a cluster that mixes this version with the last
 * release. One router of each version is under load throughout. The two members of the storage replica set start as the
 * release, and are upgraded one at a time, so that a leader of each version is succeeded by one of each version.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import type { InstanceCommand } from '../../support/instance-command.ts';
import { extractRuntime } from '../../support/released-runtime.ts';
import { waitUntil } from '../../support/wait-until.ts';
import type { counting } from '../fixtures/mixed-counters.ts';
import { LAST_RELEASE, needsLastRelease } from './last-release.ts';

const [OLD, NEW] = [LAST_RELEASE.reports, RUNTIME_VERSION];
const APPLICATION = path.resolve(import.meta.dirname, '../fixtures/mixed-counters.ts');
const WRITERS_PER_ROUTER = 4;
const PAUSE_MS = 30;
/** The timeout is far longer than a failover, because test machines are busy. */
const TIMEOUT_MS = 120_000;
const TAKEOVER_MS = 15_000;

/** `router` is the version of the router whose calls reach the successor, but get no reply from the leader. */
const KILLS = [
  { router: NEW, leader: OLD, successor: OLD, returnsAs: NEW },
  { router: OLD, leader: OLD, successor: NEW, returnsAs: OLD },
  { router: NEW, leader: NEW, successor: OLD, returnsAs: NEW },
  { router: NEW, leader: OLD, successor: NEW, returnsAs: NEW },
  { router: OLD, leader: NEW, successor: NEW, returnsAs: NEW },
];

interface Members {
  readonly leader: LocalInstance;
  readonly follower: LocalInstance;
  readonly lateRouter: LocalInstance;
}

const countersOf = (client: Client) => client.role<typeof counting>('app.roles.storage');

/** Increments a counter of its own, so each result must be the previous one plus 1. Odd writers use idempotency keys. */
class Writer {
  readonly id: number;
  /** For each acknowledged increment, the instance that ran it. */
  readonly ranOn: string[] = [];
  readonly #client: Client;
  #failure: Error | undefined;
  #isStopped = false;
  readonly #ended: Promise<void>;

  constructor(client: Client, id: number) {
    this.#client = client;
    this.id = id;
    this.#ended = this.#run().catch((cause: unknown) => {
      this.#failure = new Error(`Writer ${id} failed: ${String(cause)}`, { cause });
    });
  }

  async advance(): Promise<void> {
    const goal = this.ranOn.length + 3;
    const hasAdvanced = (): boolean => this.#failure !== undefined || this.ranOn.length >= goal;
    await waitUntil(`writer ${this.id} makes progress`, hasAdvanced, TIMEOUT_MS);
    if (this.#failure !== undefined) throw this.#failure;
  }

  async stop(): Promise<Error | undefined> {
    this.#isStopped = true;
    await this.#ended;
    return this.#failure;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const expected = this.ranOn.length + 1;
      const options = this.id % 2 === 1 ? { idempotencyKey: String(expected) } : {};
      const { value, ranOn } = await countersOf(this.#client).increment(this.id, options);
      assert.equal(value, expected);
      this.ranOn.push(ranOn);
      await sleep(PAUSE_MS);
    }
  }
}

function oldCommand(folder: string): InstanceCommand {
  const tree = extractRuntime(LAST_RELEASE.commit, folder, []);
  const application = path.join(tree, 'main.ts');
  cpSync(APPLICATION, application);
  return { args: [path.join(tree, 'runtime/dist/launcher/main.js'), application], environment: {} };
}

/**
 * Kills the leader while the follower has writes whose callers have no reply. The follower is frozen for a moment, so
 * that it receives those writes, but confirms them only to a leader that no longer runs. The leader sends it
 * only the first batch meanwhile, so the calls of `lateRouter` are held back until the other router's have arrived.
 */
async function killInDoubt(
  { leader, follower, lateRouter }: Members,
  beforeKill: () => void,
): Promise<void> {
  const [leaderPid, followerPid, routerPid] = [
    leader.dataPid,
    follower.dataPid,
    lateRouter.dataPid,
  ];
  process.kill(routerPid, 'SIGSTOP');
  await sleep(2 * PAUSE_MS);
  process.kill(followerPid, 'SIGSTOP');
  await sleep(2 * PAUSE_MS);
  process.kill(routerPid, 'SIGCONT');
  await sleep(2 * PAUSE_MS);
  process.kill(leaderPid, 'SIGSTOP');
  process.kill(followerPid, 'SIGCONT');
  await follower.status(TIMEOUT_MS);
  beforeKill();
  await leader.killDataProcess();
}

function inSyncLeader(cluster: LocalCluster): Promise<LocalInstance> {
  return cluster.wait('both members are in sync', async () => {
    const leader = await cluster.leaderOf(0);
    return (await leader.status(TIMEOUT_MS)).replicaSet?.inSync.length === 2 && leader;
  });
}

/**
 * Resolves when the leader is dead and the follower leads. On a starved machine, the follower may leave the in-sync set
 * just before the kill, and then cannot lead. The leader is then started and killed again.
 */
async function failOver(
  cluster: LocalCluster,
  members: Members,
  beforeKill: () => void,
): Promise<void> {
  const { leader, follower } = members;
  for (let attempt = 0; attempt < 4; attempt++) {
    await killInDoubt(members, beforeKill);
    const endMs = Date.now() + TAKEOVER_MS;
    while (Date.now() < endMs) {
      if ((await follower.status(TIMEOUT_MS)).replicaSet?.writable === true) return;
      await sleep(100);
    }
    leader.start();
    if ((await inSyncLeader(cluster)) === follower) return leader.stop();
  }
  assert.fail(`${follower.name} does not succeed ${leader.name}.`);
}

async function versionsOf(instances: readonly LocalInstance[]): Promise<readonly string[]> {
  return Promise.all(instances.map(async (one) => (await one.status(TIMEOUT_MS)).runtimeVersion));
}

it(
  'runs each mutation once through leader kills, beside the last release',
  needsLastRelease,
  async (t) => {
    await using running = new AsyncDisposableStack();
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-mixed-'));
    running.defer(() => rmSync(folder, { recursive: true, force: true }));
    const old = oldCommand(folder);
    const upgraded = new Set(['router-1']);
    const cluster = running.use(
      await LocalCluster.start({
        provider: 'stateboard',
        routers: 2,
        storages: [2],
        application: APPLICATION,
        commandOf: (name) => (upgraded.has(name) ? undefined : old),
        environment: { TONEARM_LOG_LEVEL: 'info' },
      }),
    );
    assert.deepEqual(await versionsOf(cluster.routers), [OLD, NEW]);
    const members = cluster.storages.flat();
    const clients: Client[] = [];
    for (const { addresses, password } of cluster.routers)
      clients.push(running.use(await connect({ addresses, password, timeoutMs: TIMEOUT_MS })));
    const writers = clients.flatMap((client, router) =>
      Array.from(
        { length: WRITERS_PER_ROUTER },
        (_, at) => new Writer(client, router * WRITERS_PER_ROUTER + at),
      ),
    );
    const watchers = clients.map((client) => {
      const watch = countersOf(client).value.watch(0, { onStale: () => undefined });
      return { values: watch[Symbol.asyncIterator](), watched: 0 };
    });
    const advance = async (): Promise<void> => {
      await Promise.all(writers.map((writer) => writer.advance()));
      const written = writers[0]!.ranOn.length;
      for (const watcher of watchers)
        while (watcher.watched < written) {
          const value = Number((await watcher.values.next()).value);
          assert.ok(
            value >= watcher.watched,
            `A watcher went from ${watcher.watched} to ${value}.`,
          );
          watcher.watched = value;
        }
    };

    /** Repeats an earlier call of each writer that has idempotency keys, through both routers. */
    const repeatCalls = async (valueOf: (writer: number) => number): Promise<void> => {
      for (const client of clients)
        for (const { id, ranOn } of writers.filter((writer) => writer.id % 2 === 1)) {
          const value = valueOf(id);
          const repeated = await countersOf(client).increment(id, {
            idempotencyKey: String(value),
          });
          assert.deepEqual(repeated, { id, value, ranOn: ranOn[value - 1] });
        }
    };

    let fromReceipts = 0;
    for (const kill of KILLS) {
      await advance();
      const leader = await inSyncLeader(cluster);
      const follower = members.find((member) => member !== leader)!;
      assert.deepEqual(await versionsOf([leader, follower]), [kill.leader, kill.successor]);
      const lateRouter = cluster.routers[kill.router === OLD ? 1 : 0]!;
      let counts: readonly number[] = [];
      await failOver(cluster, { leader, follower, lateRouter }, () => {
        counts = writers.map(({ ranOn }) => ranOn.length);
      });
      await advance();
      // A result of the dead leader can have come only from a receipt on its successor.
      const found = writers.filter(({ ranOn }, at) => ranOn[counts[at]!] === leader.name);
      t.diagnostic(
        `${kill.leader} to ${kill.successor}: receipts answered the writers ${found.map(({ id }) => id).join(' ')}`,
      );
      fromReceipts += found.length;
      // The successor reads the last receipts that the dead leader acknowledged.
      await repeatCalls((writer) => counts[writer]!);
      if (kill.returnsAs === NEW) upgraded.add(leader.name);
      leader.start();
      await cluster.ready([leader]);
    }
    await advance();
    for (const failure of await Promise.all(writers.map((writer) => writer.stop())))
      assert.ifError(failure);
    assert.ok(fromReceipts > 0, 'No kill interrupted a committed mutation.');

    // A storage of the release ran the first calls.
    await repeatCalls(() => 1);
    for (const client of clients) {
      assert.deepEqual(
        new Map((await countersOf(client).all()).map(({ id, value }) => [id, value])),
        new Map(writers.map(({ id, ranOn }) => [id, ranOn.length])),
      );
    }
  },
);
