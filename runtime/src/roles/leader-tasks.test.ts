import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { defineRole, type RoleDefinition } from './api/define-role.ts';
import type { RoleContext } from './api/role-context.ts';
import { RoleHost } from './role-host.ts';

function world(definition: Omit<RoleDefinition, 'name'>) {
  const clock = new SimulatedClock();
  let isWritable = true;
  const host = new RoleHost({
    roles: [defineRole({ name: 'r', ...definition })],
    clock,
    logger: silentLogger,
    isWritable: () => isWritable,
    makeContext: ({ signal }) => ({ signal }) as RoleContext,
  });
  return {
    clock,
    host,
    apply: (isLeader: boolean, r = 100, asked = ['r']) =>
      host.apply({ sections: { r }, asked, isLeader }),
    setWritable: (value: boolean): void => {
      isWritable = value;
      host.leadershipChanged();
    },
  };
}

describe('tasks of a role', () => {
  it('run only on the leader, at the interval of the current config', async () => {
    const runs: number[] = [];
    const { clock, apply, setWritable } = world({
      tasks: {
        t: {
          everyMs: (config) => config as number,
          run: () => void runs.push(clock.monotonicMs() - start),
        },
      },
    });
    const start = clock.monotonicMs();
    await apply(false);
    await clock.advance(1000);
    await apply(true, 1e12);
    await clock.advance(1000);
    await apply(true, 100);
    await clock.advance(250);
    setWritable(false);
    await clock.advance(1000);
    assert.deepEqual(runs, [1000, 2000, 2100, 2200]);
  });

  it('resume and end their issue soon after a full disk has room again', async () => {
    let isFull = true;
    const { clock, host, apply } = world({
      tasks: {
        t: {
          run: (_, { sleep }) =>
            isFull ? Promise.reject(new ClusterError('DISK_FULL')) : sleep(1e9),
        },
      },
    });
    await apply(true);
    await clock.advance(32_000);
    assert.equal(host.issues().length, 1);
    isFull = false;
    await clock.advance(8000);
    assert.deepEqual(host.issues(), []);
  });

  it('never overlap, and end before the role stops', async () => {
    const steps: string[] = [];
    const { clock, apply, setWritable } = world({
      stop: () => void steps.push('stop'),
      tasks: {
        t: {
          async run({ signal }, { sleep }) {
            steps.push('begin');
            await sleep(1e6).catch(() => clock.sleep(50));
            steps.push(signal.aborted ? 'aborted' : 'ended');
          },
        },
      },
    });
    await apply(true);
    await clock.advance(10);
    setWritable(false);
    setWritable(true);
    await clock.advance(100);
    await Promise.all([apply(true, 100, []), clock.advance(100)]);
    await apply(true);
    await clock.advance(10);
    assert.deepEqual(steps, ['begin', 'aborted', 'begin', 'aborted', 'stop', 'begin']);
  });

  it('are retried with a backoff, and reported as an issue until they succeed', async () => {
    let runs = 0;
    const run = (): void => {
      if (++runs < 3) throw new Error('not yet');
    };
    const { clock, apply, host } = world({ tasks: { t: { run } } });
    await apply(true);
    await clock.advance(400);
    assert.match(host.issues()[0]?.message ?? '', /Task "t" of role "r" failed.*not yet/);
    await clock.advance(60_000);
    assert.deepEqual([runs, host.issues()], [3, []]);
  });

  it('are validated at startup, as are admin functions', () => {
    assert.throws(
      () => world({ tasks: { t: (() => 1) as never } }),
      /task "t": it must be an object/,
    );
    const admin = {
      f: { usage: '', args: { 'run-dir': { type: 'string' } }, call: () => 1 },
    } as const;
    assert.throws(() => world({ admin }), /"run-dir" is reserved/);
  });
});
