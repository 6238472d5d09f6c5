import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defineRole } from '@tonearm/runtime/role';
import { OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { CONFIG_BUSY, untilAccepted } from '../../support/clients/until-accepted.ts';
import { ignoring, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';

const hello = defineRole({
  name: 'hello',
  init: ({ http }) =>
    http.register(async (app) => {
      app.get('/hello', async () => ['hello']);
    }),
});

describe('a role whose call to another role fails', () => {
  it('runs only once for one write through the router', async () => {
    const entered: number[] = [];
    const writer = defineRole({
      name: 'writer',
      dependencies: ['vshard-router'],
      init: ({ http, vshard }) =>
        http.register(async (app) => {
          app.post('/write', async () => vshard.callrw(3, 'writer.write', [3]));
        }),
      rpc: {
        write: async (context, bucketId: number) => {
          entered.push(bucketId);
          await context.rpc.call('mail', 'send', []);
        },
      },
    });
    await using one = await OneInstance.start([writer], ['writer']);
    assert.deepEqual(await one.request('POST', '/write'), {
      status: 404,
      body: { code: 'ROLE_UNKNOWN', message: 'No enabled instance runs role "mail".' },
    });
    assert.deepEqual(entered, [3]);
  });
});

describe('a role with its own options', () => {
  it('finds them in its context, without those of the instance', async () => {
    let found: unknown;
    const curious = defineRole({
      name: 'curious',
      init: ({ instance }) => void (found = Object.fromEntries(instance.options)),
    });
    await using one = await OneInstance.start([curious], ['curious'], { my_arg: 7 });
    assert.deepEqual(found, { my_arg: 7 });
    assert.equal((await one.status()).error, null);
  });
});

describe('a role whose routes cannot be served', () => {
  it('leaves the instance with its previous routes until it is disabled', async () => {
    const greedy = defineRole({
      name: 'greedy',
      init: ({ http }) =>
        http.register(async (app) => {
          app.get('/health/live', async () => 'mine');
        }),
    });
    await using one = await OneInstance.start([hello, greedy], ['hello']);
    assert.equal((await one.enable(['hello', 'greedy'])).status, 200);
    const { error } = await one.comesTo('OperationError');
    assert.match(error ?? '', /^Role "greedy" failed: its HTTP .*'\/health\/live'/);
    assert.deepEqual(await one.request('GET', '/hello'), { status: 200, body: ['hello'] });
    await one.stop();
    await one.run();
    assert.equal((await one.comesTo('OperationError')).error, error);
    assert.equal((await one.enable(['hello'])).status, 200);
    await one.comesTo('RolesConfigured');
    assert.equal((await one.request('GET', '/hello')).status, 200);
    assert.deepEqual(one.ended, []);
  });
});

describe('a role that registers routes when it is applied', () => {
  it('gets an immediate error that they belong in init', async () => {
    const late = defineRole({
      name: 'late',
      applyConfig: ({ http }) => http.register(async (app) => void app.get('/late', async () => 1)),
    });
    await using one = await OneInstance.start([hello, late], ['hello']);
    await one.enable(['late']);
    const { error } = await one.comesTo('OperationError');
    assert.match(error ?? '', /^Role "late" failed: HTTP routes must be registered in init/);
  });
});

describe('a role that has stopped', () => {
  it('gets no requests while the others stop', async () => {
    const happened: string[] = [];
    let ends = (): void => undefined;
    const slow = defineRole({
      name: 'slow',
      stop: () => {
        happened.push('slow stops');
        return new Promise((resolve) => (ends = resolve));
      },
    });
    const pool = defineRole({
      name: 'pool',
      dependencies: ['slow'],
      init: ({ http }) =>
        http.register(async (app) => {
          app.addHook('onRequest', async () => void happened.push('asked'));
          app.get('/pool', async () => ['row']);
        }),
    });
    await using one = await OneInstance.start([slow, pool], ['pool']);
    assert.deepEqual(await one.request('GET', '/pool'), { status: 200, body: ['row'] });
    const stopping = one.stop();
    await waitUntil('the other role stops', () => happened.length === 2);
    const { status, body } = await one.request('GET', '/pool');
    assert.deepEqual([status, (body as { code: string }).code], [503, 'NOT_READY']);
    ends();
    await stopping;
    assert.deepEqual(happened, ['asked', 'slow stops']);
  });
});

describe('a role whose onClose hook throws', () => {
  it('does not crash the instance at the next change of routes, or when it stops', async () => {
    const closed: string[] = [];
    const sloppy = defineRole({
      name: 'sloppy',
      init: ({ http }) =>
        http.register(async (app) => {
          app.addHook('onClose', async () => {
            closed.push('onClose');
            throw new Error('already closed');
          });
        }),
    });
    await using one = await OneInstance.start([hello, sloppy], ['sloppy']);
    assert.equal((await one.enable(['sloppy', 'hello'])).status, 200);
    await one.comesTo('RolesConfigured');
    assert.equal((await one.request('GET', '/health/ready')).status, 200);
    assert.ok(closed.length > 0);
    await one.stop();
    assert.deepEqual(one.ended, []);
  });

  it('does not keep the instance from stopping if the hook never returns', async () => {
    const endless = defineRole({
      name: 'endless',
      init: ({ http }) =>
        http.register(async (app) => {
          app.addHook('onClose', () => new Promise(() => undefined));
        }),
    });
    await using one = await OneInstance.start([endless], ['endless']);
    await one.stop();
    assert.deepEqual(one.ended, []);
  });
});

describe('a role whose applyConfig waits for the role to stop', () => {
  it('ends when the instance stops, and starts no other role', async () => {
    const happened: string[] = [];
    const waiting = defineRole({
      name: 'waiting',
      dependencies: ['hello'],
      applyConfig: async ({ signal }) => {
        happened.push('waiting is applied');
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        happened.push('waiting ends');
      },
      stop: () => void happened.push('waiting stops'),
    });
    const later = defineRole({
      name: 'later',
      dependencies: ['waiting'],
      init: () => void happened.push('later starts'),
    });
    await using one = await OneInstance.start([hello, waiting, later], ['hello']);
    const changing = one.enable(['later']).catch(ignoring(UNREACHABLE));
    await waitUntil('it is applied', () => happened.length > 0);
    await one.stop();
    await changing;
    assert.deepEqual(happened, ['waiting is applied', 'waiting ends', 'waiting stops']);
    assert.deepEqual(one.ended, []);
  });

  it('ends when the role is disabled', async () => {
    let isApplied = false;
    const waiting = defineRole({
      name: 'waiting',
      applyConfig: ({ signal }) => {
        isApplied = true;
        return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
      },
    });
    await using one = await OneInstance.start([hello, waiting], ['hello']);
    const changing = one.enable(['hello', 'waiting']);
    await waitUntil('it is applied', () => isApplied);
    // The request is retried, because a config change is accepted only once the previous one is committed everywhere.
    await untilAccepted('the next change is taken', [CONFIG_BUSY], () => one.enable(['hello']));
    assert.equal((await changing).status, 200);
    assert.equal((await one.comesTo('RolesConfigured')).roles.includes('waiting'), false);
  });

  it('does not keep the instance from stopping if it never returns', async () => {
    let isApplied = false;
    const forever = defineRole({
      name: 'forever',
      applyConfig: () => {
        isApplied = true;
        return new Promise(() => undefined);
      },
      stop: () => new Promise(() => undefined),
    });
    await using one = await OneInstance.start([hello, forever], ['hello']);
    const changing = one.enable(['forever']).catch(ignoring(UNREACHABLE));
    await waitUntil('it is applied', () => isApplied);
    await one.stop();
    await changing;
    assert.deepEqual(one.ended, []);
  });
});
