import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Pace } from './pace.ts';

/** What happens during each pause. */
interface Meanwhile {
  readonly workMs?: number;
  readonly coreWaitMs?: number;
  readonly statements?: number;
}

class Machine {
  nowMs = 0;
  coreWaitMs = 0;
  statements = 0;
  #pauseMs = 0;
  #meanwhile: Meanwhile = {};
  readonly pace = new Pace(
    {
      monotonicMs: () => this.nowMs,
      wallMs: () => 0,
      sleep: async (pauseMs) => {
        const { workMs = 0, coreWaitMs = 0, statements = 0 } = this.#meanwhile;
        this.#pauseMs = pauseMs;
        this.nowMs += pauseMs + workMs + coreWaitMs;
        this.coreWaitMs += coreWaitMs;
        this.statements += statements;
      },
    },
    { statements: () => this.statements, coreWaitMs: () => this.coreWaitMs },
  );

  async after(steps: number, meanwhile: Meanwhile): Promise<[pauseMs: number, isIdle: boolean]> {
    this.#meanwhile = meanwhile;
    for (let step = 0; step < steps; step++) await this.pace.turn();
    return [this.#pauseMs, this.pace.isIdle];
  }
}

describe('the pace of background steps', () => {
  it('allows large steps without pauses until requests arrive, and again after them', async () => {
    const machine = new Machine();
    assert.deepEqual(await machine.after(20, { workMs: 2 }), [0, true]);
    assert.deepEqual(await machine.after(20, { workMs: 2, statements: 10 }), [6, false]);
    assert.deepEqual(await machine.after(20, { workMs: 2 }), [6, false]);
    assert.deepEqual(await machine.after(200, { workMs: 2 }), [0, true]);
  });

  it('gives way to work that runs no statements', async () => {
    assert.deepEqual(await new Machine().after(3, { workMs: 30 }), [40, false]);
  });

  it('does not count its own statements', () => {
    const machine = new Machine();
    machine.pace.own(() => (machine.statements += 1000));
    assert.equal(machine.pace.isIdle, true);
  });

  it('pauses no longer because other processes have the CPU', async () => {
    const machine = new Machine();
    const crowded = { workMs: 2, coreWaitMs: 30 };
    assert.deepEqual(await machine.after(20, crowded), [0, true]);
    assert.deepEqual(await machine.after(20, { ...crowded, statements: 40 }), [6, false]);
  });
});
