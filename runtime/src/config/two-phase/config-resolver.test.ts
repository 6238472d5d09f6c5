import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Condition } from '../../foundation/async/condition.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { buildConfig } from '../core/apply-patch.ts';
import { SAFE_RULES } from '../core/two-phase/participant-state.ts';
import { startParticipant } from '../core/two-phase/two-phase-participant.ts';
import { ConfigResolver } from './config-resolver.ts';

const UUID = '00000000-0000-4000-8000-000000000001';
const CLUSTER = '00000000-0000-4000-8000-0000000000cc';

const change = {
  changeId: 'a'.repeat(64),
  clusterUuid: CLUSTER,
  base: { version: 0, checksum: '' },
  authority: 'provider',
  participants: [{ uuid: UUID, httpUri: 'one:8081' }],
  author: 'test',
  message: '',
  time: '',
} as const;

describe('ConfigResolver', () => {
  it('logs why a lock cannot be settled once, and again when the reason changes', async () => {
    const clock = new SimulatedClock();
    const lock = {
      change: { ...change, participants: [...change.participants] },
      next: buildConfig({}, change),
    };
    const self = { uuid: UUID, clusterUuid: CLUSTER };
    const state = startParticipant(self, { active: undefined, lock, decisions: [] }, SAFE_RULES);
    const lines: unknown[] = [];
    let reason = 'the provider is away';
    let tries = 0;
    const resolver = new ConfigResolver({
      uuid: UUID,
      participant: {
        state,
        request: async () => {
          tries += 1;
          return { kind: 'failed', reason };
        },
      },
      changes: new Condition(clock),
      clock,
      random: new SeededRandom(1),
      logger: { ...silentLogger, info: (fields) => lines.push(fields) },
      call: () => Promise.reject(new Error('no participant responds')),
      afterMs: 1000,
    });
    const stopped = new AbortController();
    const running = resolver.run(stopped.signal).catch(() => undefined);
    await clock.advance(60_000);
    assert.equal(lines.length, 1);
    assert.ok(tries > 5 && tries < 15, `${tries} tries`);
    reason = 'the provider has lost the head';
    await clock.advance(10_000);
    assert.equal(lines.length, 2);
    stopped.abort();
    await running;
  });
});
