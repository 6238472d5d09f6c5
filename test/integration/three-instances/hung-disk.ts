/** Hangs the leader's probe of its disk in the kernel. A file lease blocks every other process that opens the file for writing. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { describe, it } from 'node:test';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { eventually } from '../../support/wait-until.ts';

/** 1024 is `F_SETLEASE`, which Node does not offer. The kernel breaks the lease after 45 s. */
const HOLD_LEASE =
  '$SIG{IO} = "IGNORE"; sleep 1 until open(F, "<", $ARGV[0]) && fcntl(F, 1024, 0); <STDIN>';

export function describeHungDisk(started: () => ReplicaSet): void {
  describe('a leader whose disk hangs', () => {
    it('says so and gives way', async () => {
      const leader = await started().settled();
      const file = path.join(leader.workdir, 'data/disk-probe');
      using holder = spawn('perl', ['-e', HOLD_LEASE, file]);
      await once(holder, 'spawn');
      await eventually(
        'the leader has given way',
        async () => {
          const { uuid, issues, replicaSet } = await leader.status();
          assert.ok(
            issues.some(({ topic, level }) => topic === 'disk-latency' && level === 'critical'),
          );
          assert.notEqual(replicaSet?.leader, uuid);
        },
        60_000,
      );
      assert.notEqual(await started().settled(), leader);
    });
  });
}
