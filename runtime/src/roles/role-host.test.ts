import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { query } from './api/define-function.ts';
import { type AnyRole, defineRole } from './api/define-role.ts';
import type { RoleContext } from './api/role-context.ts';
import { APPLIED_LIMIT_MS, appliedHere } from './applied-here.ts';
import { LATE_MS, STOP_LIMIT_MS } from './role-callbacks.ts';
import { RoleHost } from './role-host.ts';

function hostOf(
  roles: readonly AnyRole[],
  clock = new SimulatedClock(),
  logger = silentLogger,
): RoleHost {
  return new RoleHost({
    roles,
    clock,
    logger,
    // The roles in these tests use only the signal of their context.
    makeContext: (scope) => ({ signal: scope.signal }) as RoleContext,
  });
}

/** A role that records its callbacks in `calls`. */
function recorder(
  name: string,
  calls: string[],
  over: Parameters<typeof defineRole>[0] | object = {},
): AnyRole {
  return defineRole({
    name,
    init: (_context, { isLeader }) => void calls.push(`init ${name} ${isLeader}`),
    applyConfig: (_context, config, { isLeader }) =>
      void calls.push(`apply ${name} ${JSON.stringify(config)} ${isLeader}`),
    stop: () => void calls.push(`stop ${name}`),
    ...over,
  });
}

describe('RoleHost', () => {
  it('starts a role once, after its dependencies, and applies it at every change', async () => {
    const calls: string[] = [];
    const host = hostOf([recorder('a', calls, { dependencies: ['b'] }), recorder('b', calls)]);
    await host.apply({ sections: { a: 1 }, asked: ['a'], isLeader: false });
    await host.apply({ sections: { a: 2 }, asked: ['a'], isLeader: true });
    assert.deepEqual(calls, [
      'init b false',
      'apply b undefined false',
      'init a false',
      'apply a 1 false',
      'apply b undefined true',
      'apply a 2 true',
    ]);
  });

  it('warns once when it leads with a role whose init saw a follower', async () => {
    const warned: unknown[] = [];
    const logger = { ...silentLogger, warn: (fields: unknown) => void warned.push(fields) };
    const roles = [recorder('reads', []), recorder('ignores', [], { init: () => undefined })];
    const host = hostOf(roles, new SimulatedClock(), logger);
    for (const isLeader of [false, true, true])
      await host.apply({ sections: {}, asked: ['reads', 'ignores'], isLeader });
    assert.deepEqual(warned, [{ role: 'reads' }]);
  });

  it('stops disabled roles in reverse order, and aborts their signals', async () => {
    const calls: string[] = [];
    let signal: AbortSignal | undefined;
    const host = hostOf([
      recorder('a', calls, { init: (context: RoleContext) => void (signal = context.signal) }),
      recorder('b', calls, { dependencies: ['a'] }),
    ]);
    await host.apply({ sections: {}, asked: ['b'], isLeader: false });
    calls.length = 0;
    await host.apply({ sections: {}, asked: [], isLeader: false });
    assert.deepEqual(calls, ['stop b', 'stop a']);
    assert.equal(signal?.aborted, true);
    assert.deepEqual(host.runningRoles, []);
  });

  it('reports appliedAsLeader only after every role has been applied as leader', async () => {
    const seen: boolean[] = [];
    const host: RoleHost = hostOf([
      recorder('a', [], { applyConfig: () => void seen.push(host.appliedAsLeader) }),
    ]);
    for (const isLeader of [false, true, true, false]) {
      await host.apply({ sections: {}, asked: ['a'], isLeader });
      seen.push(host.appliedAsLeader);
    }
    // `appliedAsLeader` stays true while a leader applies a later config.
    assert.deepEqual(seen, [false, false, false, true, true, true, false, false]);
  });

  it('applies the others when one fails, and returns the first error', async () => {
    const calls: string[] = [];
    const fails = recorder('bad', calls, {
      init: () => {
        throw new Error('no disk');
      },
    });
    const host = hostOf([fails, recorder('good', calls)]);
    const error = await host.apply({ sections: {}, asked: ['bad', 'good'], isLeader: false });
    assert.match(String(error), /Role "bad" failed: no disk/);
    assert.deepEqual(host.runningRoles, ['good']);
  });

  it('retries only the failed roles, unless something has changed', async () => {
    const calls: string[] = [];
    let isBroken = true;
    const fails = recorder('bad', calls, {
      init: () => {
        if (isBroken) throw new Error('no disk');
      },
    });
    const host = hostOf([fails, recorder('good', calls)]);
    const goal = { sections: {}, asked: ['bad', 'good'], isLeader: false };
    await host.apply(goal);
    calls.length = 0;
    isBroken = false;
    await host.apply({ ...goal, isRetry: true });
    assert.deepEqual(calls, ['apply bad undefined false']);
    await host.apply({ ...goal, isRetry: true });
    assert.equal(calls.length, 1);
    await host.apply(goal);
    assert.equal(calls.length, 3);
  });

  it("rejects a section that does not match its role's schema, and names the field", async () => {
    const role = defineRole({
      name: 'app.limits',
      config: z.strictObject({ list: z.array(z.int()) }).optional(),
    });
    const host = hostOf([role]);
    const validate = (section: unknown) =>
      host.validate(
        { sections: { 'app.limits': section as never }, asked: ['app.limits'] },
        undefined,
      );
    assert.equal(await validate({ list: [1] }), undefined);
    assert.equal((await validate({ list: [1, 'x'] }))?.field, 'sections.app.limits.list[1]');
    assert.equal((await validate({ list: [], other: 1 }))?.field, 'sections.app.limits');
  });

  it('rejects a section that makes the schema throw, and accepts a corrected one', async () => {
    const config = z.string().transform((text) => new URL(text).port);
    const host = hostOf([defineRole({ name: 'proxy', config })]);
    const change = (next: string, previous: string) =>
      host.validate({ sections: { proxy: next }, asked: ['proxy'] }, { proxy: previous });
    assert.deepEqual(await change('bad', 'http://a:1'), {
      code: 'CONFIG_INVALID',
      field: 'sections.proxy',
      message: 'role "proxy" refuses the config: Invalid URL',
    });
    assert.equal(await change('http://a:1', 'bad'), undefined);
  });

  it('does not let a role modify the config that it receives', async () => {
    const sort = (config: unknown): void => void (config as { list: number[] }).list.sort();
    const sections = { a: { list: [2, 1] }, b: { list: [2, 1] } };
    const host = hostOf([
      defineRole({ name: 'a', applyConfig: (_context, config) => sort(config) }),
      defineRole({ name: 'b', config: z.unknown(), validateConfig: sort }),
    ]);
    const error = await host.apply({ sections, asked: ['a'], isLeader: false });
    assert.match(String(error), /Role "a" failed: .*read only/);
    const refusal = await host.validate({ sections, asked: ['b'] }, undefined);
    assert.match(refusal?.message ?? '', /role "b" refuses the config: .*read only/);
    assert.deepEqual(sections, { a: { list: [2, 1] }, b: { list: [2, 1] } });
  });

  it('rejects a config if validateConfig throws, and skips roles that are not enabled', async () => {
    const picky = defineRole({
      name: 'picky',
      validateConfig: (next, previous) => {
        if (next !== previous && next === 'bad')
          throw new ClusterError('REQUEST_INVALID', { field: 'x.y', message: 'bad' });
      },
    });
    const host = hostOf([picky]);
    const refusal = await host.validate(
      { sections: { picky: 'bad' }, asked: ['picky'] },
      { picky: 'good' },
    );
    assert.deepEqual(refusal, {
      code: 'CONFIG_INVALID',
      field: 'x.y',
      message: 'role "picky" refuses the config: bad',
    });
    assert.equal(
      await host.validate({ sections: { picky: 'bad' }, asked: [] }, undefined),
      undefined,
    );
  });

  it("limits the total validation time of all roles to less than a peer call's timeout", async () => {
    const clock = new SimulatedClock();
    const slow = (name: string) => defineRole({ name, validateConfig: () => clock.sleep(1500) });
    const host = hostOf([slow('one'), slow('two'), slow('three')], clock);
    const validate = (asked: readonly string[]) => host.validate({ sections: {}, asked }, {});
    const both = validate(['one', 'two']);
    await clock.advance(5000);
    const refusal = await both;
    assert.deepEqual([refusal?.code, refusal?.field], ['CONFIG_INVALID', 'sections.two']);
    assert.match(refusal?.message ?? '', /role "two" timed out while validating/);
    const one = validate(['three']);
    await clock.advance(5000);
    assert.equal(await one, undefined);
  });

  it('suggests the mutation or query that was meant, if its role runs elsewhere', () => {
    const functions = { checkout: query({ input: z.string(), by: (id) => id, run: () => 1 }) };
    const host = hostOf([recorder('vshard-storage', []), defineRole({ name: 'r', functions })]);
    assert.throws(() => host.rpcFunction('r', 'chekout'), {
      code: 'ROLE_UNKNOWN',
      message: /Did you mean its function "checkout"\?$/,
    });
    for (const fn of ['checkout', 'query.checkout', 'other'])
      assert.throws(() => host.rpcFunction('r', fn), { message: /on this instance\.$/ });
  });

  it('exposes the functions of running roles only', async () => {
    const host = hostOf([
      defineRole({ name: 'r', rpc: { twice: (_context, n: number) => n * 2 } }),
    ]);
    assert.throws(
      () => host.rpcFunction('r', 'twice'),
      (error) => error instanceof ClusterError && error.code === 'ROLE_UNKNOWN',
    );
    await host.apply({ sections: {}, asked: ['r'], isLeader: false });
    const { call, context } = host.rpcFunction('r', 'twice');
    assert.equal(call(context, 21 as never), 42);
    assert.throws(
      () => host.rpcFunction('r', 'toString'),
      (error) => error instanceof ClusterError && error.code === 'ROLE_FUNCTION_UNKNOWN',
    );
  });

  it("passes a function's synchronous and asynchronous errors to the caller", async () => {
    const fail = (message: string): never => {
      throw new Error(message);
    };
    const rpc = { now: () => fail('no stock'), later: async () => fail('no money') };
    const host = hostOf([defineRole({ name: 'r', rpc })]);
    await host.apply({ sections: {}, asked: ['r'], isLeader: false });
    const [now, later] = [host.rpcFunction('r', 'now'), host.rpcFunction('r', 'later')];
    assert.throws(() => now.call(now.context), { code: 'ROLE_FAILED', message: 'no stock' });
    const failing = later.call(later.context) as Promise<unknown>;
    await assert.rejects(failing, { code: 'ROLE_FAILED', message: 'no money' });
  });

  it('waits a few seconds for a role that does not stop, then stops the others', async () => {
    const calls: string[] = [];
    const clock = new SimulatedClock();
    const never = (): Promise<void> => new Promise(() => undefined);
    const host = hostOf([recorder('a', calls), recorder('b', calls, { stop: never })], clock);
    await host.apply({ sections: {}, asked: ['a', 'b'], isLeader: false });
    calls.length = 0;
    const applying = host.apply({ sections: {}, asked: [], isLeader: false });
    await clock.advance(STOP_LIMIT_MS - 1);
    assert.deepEqual(calls, []);
    await clock.advance(1);
    assert.deepEqual([await applying, calls, host.runningRoles], [undefined, ['stop a'], []]);
  });

  it('reports the role that blocks the instance, also to the caller that changed the config', async () => {
    const clock = new SimulatedClock();
    const host = hostOf([defineRole({ name: 'a', applyConfig: () => clock.sleep(40_000) })], clock);
    const applying = host.apply({ sections: {}, asked: ['a'], isLeader: true });
    const config = { applied: () => applying.then(() => undefined) };
    const changing = assert.rejects(appliedHere({ clock, config, roles: host }), {
      code: 'PARTLY_DONE',
      message:
        /^The change is committed, but .* Role "a" has been in applyConfig for more than 10 s/,
    });
    await clock.advance(LATE_MS - 1);
    assert.deepEqual(host.issues(), []);
    await clock.advance(1);
    assert.match(host.issues()[0]?.message ?? '', /^Role "a" has been in applyConfig/);
    await clock.advance(APPLIED_LIMIT_MS - LATE_MS);
    await changing;
    await clock.advance(10_000);
    assert.deepEqual([await applying, host.issues()], [undefined, []]);
  });

  it('aborts a hanging role when it is disabled, and abandons it if it ignores the signal', async () => {
    const listens = ({ signal }: RoleContext): Promise<void> =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    const isDeaf = (): Promise<void> => new Promise(() => undefined);
    for (const callback of ['init', 'applyConfig']) {
      for (const [hangs, limitMs] of [
        [listens, 0],
        [isDeaf, STOP_LIMIT_MS],
      ] as const) {
        const clock = new SimulatedClock();
        const calls: string[] = [];
        const roles = ['a', 'b', 'c'].map((name) =>
          recorder(name, calls, name === 'a' ? { [callback]: hangs } : {}),
        );
        const host = hostOf(roles, clock);
        const applying = host.apply({ sections: {}, asked: ['a', 'b', 'c'], isLeader: true });
        await clock.advance(LATE_MS);
        calls.length = 0;
        host.expect(['c']);
        await clock.advance(limitMs);
        await applying;
        assert.deepEqual(calls, ['init c true', 'apply c undefined true']);
      }
    }
  });

  it('restarts a role that was disabled and re-enabled while another role was being applied', async () => {
    const clock = new SimulatedClock();
    const calls: string[] = [];
    const slow = defineRole({ name: 'slow', applyConfig: () => clock.sleep(1000) });
    const host = hostOf([recorder('a', calls), slow], clock);
    const goal = { sections: {}, asked: ['a', 'slow'], isLeader: true };
    const applying = host.apply(goal);
    await clock.advance(1);
    for (const asked of [['slow'], goal.asked]) host.expect(asked);
    await clock.advance(1000);
    await applying;
    calls.length = 0;
    const again = host.apply(goal);
    await clock.advance(1000);
    await again;
    assert.deepEqual(calls, ['stop a', 'init a true', 'apply a undefined true']);
  });

  it('aborts a role that is being started or applied at shutdown, and starts no other', async () => {
    for (const callback of ['init', 'applyConfig']) {
      const calls: string[] = [];
      const untilAborted = ({ signal }: RoleContext): Promise<void> =>
        new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
      const waits = recorder('a', calls, { [callback]: untilAborted });
      const host = hostOf([waits, recorder('b', calls)]);
      const applying = host.apply({ sections: {}, asked: ['a', 'b'], isLeader: true });
      await Promise.resolve();
      host.abort('the instance stops');
      await applying;
      await host.stopAll();
      assert.deepEqual(calls, callback === 'init' ? ['stop a'] : ['init a true', 'stop a']);
      assert.equal(host.appliedAsLeader, false);
    }
  });
});
