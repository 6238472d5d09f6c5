import assert from 'node:assert/strict';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';

const WAL = 'log/0000000000000001.xlog';

export function rebuild(shared: SharedCluster): void {
  describe('a follower with a damaged WAL', () => {
    it("sets it aside and copies its leader's data, with no supervisor but its launcher", async () => {
      const cluster = shared();
      const leader = await cluster.settled(0);
      const follower = cluster.storages[0]!.find((one) => one !== leader)!;
      await follower.stop();
      const data = path.join(follower.workdir, 'data');
      const bytes = readFileSync(path.join(data, WAL));
      bytes[100]! ^= 1;
      writeFileSync(path.join(data, WAL), bytes);
      follower.start();
      await cluster.settled(0);
      await cluster.wait('the rebuild ends', async () => {
        const { state, issues } = await follower.status();
        return state === 'RolesConfigured' && issues.every(({ topic }) => topic !== 'repair');
      });
      const kept = globSync(path.join(data, 'aside/*-rebuild', WAL));
      assert.deepEqual(
        kept.map((file) => readFileSync(file)),
        [bytes],
      );
    });
  });
}
