/** Deliberate bugs for failover mode `raft`. Each breaks one election rule by wrapping a dependency of the process. */
import type { Position } from '../../../../runtime/src/contract/instance-status.ts';
import type { VoteRequest } from '../../../../runtime/src/failover/core/raft/raft-election.ts';
import type { Clock } from '../../../../runtime/src/foundation/clock.ts';
import type { InternalHandlers, Peers } from '../../../../runtime/src/net/peers.ts';
import type { PullAnswer, PullRequest } from '../../../../runtime/src/replication/core/messages.ts';
import type { LeadershipPort } from '../../../../runtime/src/replication/leadership.ts';
import { type ClusterFocus, raftFocuses } from '../cluster-focuses.ts';
import { logOf } from '../cluster-logs.ts';
import type { Machine } from '../cluster-machine.ts';
import { forgetful } from './cluster-bug-ports.ts';
import type { ClusterBug, PlantedProcess, Planting } from './cluster-bugs.ts';

function inFocus(name: string): { readonly focus: ClusterFocus } {
  const focus = raftFocuses.find((other) => other.name === name);
  if (focus === undefined) throw new Error(`There is no focus "${name}".`);
  return { focus };
}

export const raftBugs: readonly ClusterBug[] = [
  {
    name: 'forgetful-vote',
    rule: 'a vote is on the disk before it is given',
    from: 1,
    finding: /before that was stored|voted twice/,
    ...inFocus('raft'),
    plant: ({ clock }) => ({ disk: (disk) => forgetful(disk, clock, 'raft.json') }),
  },
  {
    name: 'votes-for-shorter-log',
    rule: 'nobody votes for a log that is shorter than its own',
    from: 4,
    finding: /misses acknowledged rows|longer log|acknowledged row/,
    ...inFocus('raft'),
    plant: () => ({ peers: longestLog }),
  },
  {
    name: 'raft-deadline-from-answer',
    rule: 'a leader counts on its voters from the moment of sending',
    from: 20,
    finding: /two are writable/,
    ...inFocus('raft-cuts'),
    plant: ({ clock }: PlantedProcess): Planting => {
      const deadlines = new RaftDeadlineFromAnswer(clock);
      return {
        peers: (peers) => deadlines.peers(peers),
        leadership: (port) => deadlines.leadership(port),
      };
    },
  },
  {
    name: 'commits-older-term',
    rule: 'rows of an older term are acknowledged only with one of the own term, however many have them',
    from: 10,
    finding: /without the acknowledged row|misses acknowledged rows/,
    ...inFocus('raft-crossed'),
    plant: ({ clock, machine }: PlantedProcess): Planting => {
      const counting = new CountsOlderTerms(clock, machine);
      return { handlers: (handlers) => counting.handlers(handlers) };
    },
  },
];

const OWN_ROWS_LATE_MS = 1000;

/** Makes every candidate claim to have the longest WAL. */
function longestLog(peers: Peers): Peers {
  return {
    call: (address, method, body, options) => {
      if (method !== 'leadership.vote') return peers.call(address, method, body, options);
      const position = { term: Number.MAX_SAFE_INTEGER, sequence: Number.MAX_SAFE_INTEGER };
      return peers.call(address, method, { ...(body as VoteRequest), position }, options);
    },
  };
}

/**
 * A correct leader counts its lease from the moment that it sent a heartbeat. This bug counts from the moment that the
 * response arrives. It also delays the responses, so that the leader overestimates its lease by a noticeable amount.
 */
class RaftDeadlineFromAnswer {
  readonly #clock: Clock;
  #deadlineMs = Number.NEGATIVE_INFINITY;
  #term = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  peers(peers: Peers): Peers {
    return {
      call: async (address, method, body, options) => {
        const answer = await peers.call(address, method, body, options);
        if (method !== 'leadership.heartbeat') return answer;
        const { quietMs, term } = body as { readonly quietMs: number; readonly term: number };
        // The bug shows only if a new leader becomes writable while the old one still trusts its lease. The first
        // response of a term is therefore not delayed, so that the new leader starts early enough.
        if (term === this.#term) await this.#clock.sleep(quietMs / 2);
        this.#term = term;
        const { isHeard } = answer as { readonly isHeard: boolean };
        if (isHeard) this.#deadlineMs = this.#clock.monotonicMs() + quietMs;
        return answer;
      },
    };
  }

  leadership(port: LeadershipPort): LeadershipPort {
    return {
      current: () => {
        const current = port.current();
        return current.kind === 'leader' ? { ...current, deadlineMs: this.#deadlineMs } : current;
      },
      onChange: (listener) => port.onChange(listener),
      proposeInSync: (seats, reason) => port.proposeInSync(seats, reason),
    };
  }
}

/**
 * In Raft, a row of an older term is not safe just because a majority has it. It becomes safe only once a majority also
 * has a row of the current term. This bug makes the leader skip that second condition. It also holds back the rows of
 * the current term for a while, because otherwise the condition would soon be met and hide the bug.
 */
class CountsOlderTerms {
  readonly #clock: Clock;
  readonly #machine: Machine;
  readonly #held = new Map<string, number>();
  #term = 0;
  #sinceMs = 0;

  constructor(clock: Clock, machine: Machine) {
    this.#clock = clock;
    this.#machine = machine;
  }

  handlers(handlers: InternalHandlers): InternalHandlers {
    const pull = handlers.get('replication.pull');
    if (pull === undefined) return handlers;
    const changed = async (body: unknown): Promise<unknown> =>
      this.#answer(body as PullRequest, (await pull(body)) as PullAnswer);
    return new Map([...handlers, ['replication.pull', changed]]);
  }

  #answer({ seat, position }: PullRequest, answer: PullAnswer): PullAnswer {
    if (answer.kind !== 'rows') return answer;
    if (answer.term !== this.#term) {
      this.#term = answer.term;
      this.#sinceMs = this.#clock.monotonicMs();
      this.#held.clear();
    }
    this.#held.set(seat.uuid, position.sequence);
    const isYoung = this.#clock.monotonicMs() - this.#sinceMs < OWN_ROWS_LATE_MS;
    const batches = answer.batches.filter(({ term }) => !isYoung || term < answer.term);
    return { ...answer, batches, acknowledged: this.#counted() ?? answer.acknowledged };
  }

  /**
   * Returns the position that the bug treats as acknowledged. In a set of three, the leader and one follower suffice.
   */
  #counted(): Position | undefined {
    const log = logOf(this.#machine.disk);
    const sequence = Math.max(...this.#held.values());
    const batch = log.findLast(({ firstSequence }) => firstSequence <= sequence);
    return batch && { term: batch.term, sequence };
  }
}
