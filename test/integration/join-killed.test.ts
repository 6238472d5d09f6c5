import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { Position } from '@tonearm/runtime/contract';
import { NodeDisk } from '../../runtime/src/storage/adapters/node-disk.ts';
import { commitJoin, JOIN_FOLDER } from '../../runtime/src/storage/snapshot/snapshot-switch.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ROWS } from '../soak/crash-rounds.ts';
import { type Loads, RowWriters } from '../soak/row-writers.ts';
import { SHORT_LEASE_SECONDS } from '../support/first-config.ts';
import type { LocalInstance } from '../support/local-instance.ts';
import { NOT_SERVING } from '../support/local-instance.ts';
import { ReplicaSet } from '../support/replica-set.ts';
import { despite, waitUntil } from '../support/wait-until.ts';

interface Snapshot {
  readonly name: string;
  readonly end: Position;
  readonly file: string;
}

const ABANDONED = /No snapshot was taken: a new leader rolled back rows/;

const dataOf = (instance: LocalInstance): string => path.join(instance.workdir, 'data');

for (const engine of ['memory', 'disk']) {
  describe(`an instance that was killed while joining, with rows of engine ${engine}`, () => {
    const running = new AsyncDisposableStack();
    let set: ReplicaSet;
    let writers: RowWriters;

    before(async () => {
      const environment = { SOAK_ENGINE: engine, TONEARM_LOG_LEVEL: 'info' };
      const options = { instances: 2, application: ROWS, role: 'soak.rows', environment };
      set = running.adopt(
        await ReplicaSet.start({ ...options, ttlSeconds: SHORT_LEASE_SECONDS }),
        (started) => started.stop(),
      );
      writers = new RowWriters(set, new SeededRandom(1));
    });
    after(() => running.disposeAsync());

    const finish = async (load: Loads): Promise<void> => {
      await load.finish();
      assert.deepEqual(load.surprises, []);
      const { rows, violations } = await writers.read(await set.leader());
      assert.deepEqual([...violations, ...writers.settle(rows).violations], []);
    };

    /**
     * Starts a write load, and returns it once more than `rows` writes are acknowledged. If a write is rejected, which
     * happens when the leader's lease expires on a slow machine, it starts a new load.
     */
    const writing = async (rows: number): Promise<Loads> => {
      for (;;) {
        const load = await writers.load(await set.leader());
        const hasEnded = (): boolean => load.refusals.length > 0;
        await waitUntil('it writes', () => hasEnded() || load.acknowledgements > rows);
        if (!hasEnded()) return load;
        await finish(load);
      }
    };

    /**
     * Takes a snapshot while writes continue. Such a snapshot is consistent only together with the WAL rows that were
     * written while it was being taken.
     */
    const snapshotUnderLoad = async (): Promise<Snapshot> => {
      for (;;) {
        const load = await writing(0);
        const leader = await set.leader();
        const { status, body } = await leader.request('POST', '/admin/snapshot', {});
        await finish(load);
        // The snapshot is abandoned if the leader's lease expires, and its successor lacks some of its rows.
        if (ABANDONED.test(JSON.stringify(body))) continue;
        assert.equal(status, 200, JSON.stringify(body));
        const { name, position: end } = body as { name: string; position: Position };
        const file = path.join(dataOf(leader), 'snapshot', name);
        if (end.sequence > Number.parseInt(name, 10)) return { name, end, file };
      }
    };

    it('restarts before its leader is back, and then completes the join', async () => {
      await set.settled();
      await finish(await writing(4000));
      const leader = await set.settled();
      const follower = set.instances.find((instance) => instance !== leader)!;
      await follower.crash();
      const { name, end, file } = await snapshotUnderLoad();
      // A joining follower downloads the leader's snapshot, records on disk that the snapshot will replace its data,
      // and then replaces the data. These steps create the files of a follower that was killed before the last step.
      mkdirSync(path.join(dataOf(follower), JOIN_FOLDER));
      cpSync(file, path.join(dataOf(follower), JOIN_FOLDER, name));
      await commitJoin(new NodeDisk(dataOf(follower)), { name, end, keepsOld: true });
      await Promise.all(set.instances.map((instance) => instance.crash()));

      for (let time = 0; time < 2; time++) {
        follower.start();
        const status = await waitUntil(
          'it has booted',
          despite(NOT_SERVING, async () => {
            const now = await follower.status();
            return now.state === 'RolesConfigured' ? now : undefined;
          }),
        );
        const { position, writable } = status.replicaSet!;
        assert.deepEqual([position.sequence, writable], [Number.parseInt(name, 10), false]);
        await follower.crash();
      }
      assert.ok(existsSync(path.join(dataOf(follower), 'aside/log')));

      for (const instance of set.instances) instance.start();
      assert.deepEqual((await writers.check()).violations, []);
      await finish(await writing(1000));
      assert.deepEqual((await writers.check()).violations, []);
    });
  });
}
