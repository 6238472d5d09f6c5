import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { RaftElection, raftTiming } from '../core/raft/raft-election.ts';
import type { ReplicaSetStorage } from '../replica-set-storage.ts';
import { RaftFile } from './raft-file.ts';
import { RaftMember } from './raft-member.ts';

const at = (sequence: number) => ({ term: 1, sequence });

describe('a lagging Raft voter', () => {
  it('makes no majority for a candidate that is behind an acknowledged position', async () => {
    const [clock, random] = [new SimulatedClock(), new SeededRandom(1)];
    const report = { position: at(3), promisedTerm: 1, logIncarnation: 1 };
    const member = new RaftMember({
      identity: { v: 1, uuid: 'c', clusterUuid: '', bootId: '', incarnation: 1, logIncarnation: 1 },
      clock,
      random,
      storage: { report: () => report } as ReplicaSetStorage,
      raft: await RaftFile.open(new SimulatedDisk({ clock, random, latencyMs: 0 }).mount()),
      election: new RaftElection('c', raftTiming(2), {
        term: 1,
        quietMs: 0,
        nowMs: 0,
        fraction: 0,
      }),
      onChange: () => undefined,
    });
    await member.becomeSound();
    await member.heartbeat({
      replicaSetUuid: '',
      term: 1,
      leader: 'a',
      quietMs: 0,
      acknowledged: at(9),
    });
    const voteFor = (sequence: number) =>
      member.vote({
        kind: 'pre-vote',
        term: 2,
        candidate: 'a',
        position: at(sequence),
        releasedTerm: 0,
      });
    assert.partialDeepStrictEqual(await voteFor(8), {
      isGranted: true,
      isSound: false,
      hasLostEnd: true,
    });
    assert.partialDeepStrictEqual(await voteFor(9), { isGranted: true, isSound: true });
  });
});
