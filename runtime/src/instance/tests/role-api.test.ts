/** Tests services, typed calls, remote stack traces, read-only calls and admin functions on a real instance. */

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { z } from 'zod';
import { connect } from '../../client/index.ts';
import { defineAdminFunction, defineRole, type RoleContext } from '../../roles/api/index.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

function failDeepInStorage(): never {
  throw new RangeError('no such thing');
}

interface Adding {
  add(id: string): Promise<void>;
}

const storage = defineRole({
  name: 'app.storage',
  config: z.object({ step: z.number() }).default({ step: 1 }),
  async applyConfig(context, { step }, { isLeader }) {
    assert.equal(step.toFixed(), '1');
    if (!isLeader) return;
    await context.createSpace({
      name: 'note',
      format: [{ name: 'id', type: 'string' }],
      indexes: [{ name: 'primary', parts: ['id'] }],
    });
  },
  service: (context) => {
    const notes = context.space('note');
    return { count: () => notes.count(), add: (id: string) => notes.replace({ id }) };
  },
  rpc: {
    add: (context, id: string) => context.space('note').replace({ id }),
    has: (context, id: string) => context.atomic((rows) => rows.get('note', [id]) !== undefined),
    addAtomically: (context, id: string) => context.atomic((rows) => rows.insert('note', { id })),
    addByCall: (context, id: string) => context.vshard.callrw(1, 'app.storage.add', [id]),
    addByCrud: (context, id: string) => context.crud.insert('note', { id }),
    addByRpc: (own, id: string) => own.rpc.call('app.storage', 'add', [id]),
    addByService: (own, id: string) => (own.services.get('app.storage') as Adding).add(id),
    async addBySavedContext(_own, id: string) {
      await context.space('note').count();
      await context.atomic((rows) => rows.insert('note', { id }));
    },
    addByAdmin: (own, id: string): Promise<unknown> =>
      own.admin.createToken({ name: id, role: 'viewer' }),
    hold: () => new Promise<void>((resolve) => (release = resolve)),
    fail: () => failDeepInStorage(),
  },
});

let context: RoleContext;
let release = (): void => undefined;

const api = defineRole({
  name: 'app.api',
  init(own) {
    context = own;
    own.services.set('cache', new Map([['a', 1]]));
    own.http.register(async (app) => {
      app.get('/fail', () => own.vshard.callrw(1, 'app.storage.fail', []));
    });
  },
  admin: {
    repeat: defineAdminFunction({
      usage: 'Repeats a word',
      args: {
        word: { type: 'string', usage: 'What to repeat', required: true },
        max_times: { type: 'number' },
        loud: { type: 'boolean' },
      },
      call(_context, { word, max_times: times = 1, loud }, { print, caller }) {
        print(`for ${caller}`);
        if (word === 'no') throw new Error('not that word');
        return (loud === true ? word.toUpperCase() : word).repeat(times);
      },
    }),
    wait: {
      usage: 'Waits',
      async call(_context, _args, { print }) {
        print('waiting');
        await new Promise<void>((resolve) => {
          release = resolve;
        });
        return { big: 2n ** 63n };
      },
    },
  },
});

describe('the role API of an instance', () => {
  let one: OneInstance;
  before(async () => {
    one = await OneInstance.start([storage, api], [storage.name, api.name]);
  });
  after(() => one[Symbol.asyncDispose]());

  it('types calls from the definition of the role', async () => {
    const added: null = await context.vshard.of(storage, 1, 'write').add('a');
    const has: boolean = await context.rpc.of(storage).has('a');
    assert.deepEqual([added, has], [null, true]);
    // @ts-expect-error The id is a string.
    await assert.rejects(context.rpc.of(storage).add(5), { code: 'TUPLE_INVALID' });
    // @ts-expect-error There is no such function.
    assert.equal(context.rpc.of(storage).remove, undefined);
    const roles = [storage];
    assert.equal(roles.push(api), 2);
  });

  it('rejects writes in a call for reading, and stores nothing', async () => {
    for (const mode of ['read', { mode: 'read', preferReplica: true }] as const) {
      const reading = context.vshard.of(storage, 1, mode);
      for (const write of [
        reading.add,
        reading.addAtomically,
        reading.addByCall,
        reading.addByCrud,
        reading.addByRpc,
        reading.addByService,
        reading.addBySavedContext,
        reading.addByAdmin,
      ])
        await assert.rejects(write('b'), { code: 'WRITE_IN_READ_CALL' });
      assert.equal(await reading.has('b'), false);
    }
    await assert.rejects(context.vshard.mapCallro('app.storage.add', ['b']), {
      message: /"app.storage.add" was called for reading, and cannot write to space "note"/,
    });
  });

  it("rejects a write in a client's call for reading", async () => {
    await using client = await connect({ addresses: `127.0.0.1:${one.port}`, password: COOKIE });
    for (let round = 0; round < 10; round++) {
      const reading = client.call('app.storage.add', ['b'], { mode: 'read' });
      await assert.rejects(reading, { code: 'WRITE_IN_READ_CALL' });
      await client.call('app.storage.add', ['a']);
    }
    assert.equal(await client.call('app.storage.has', ['b'], { mode: 'read' }), false);
  });

  it('lets other code write while a call for reading is under way', async () => {
    const before = release;
    const held = context.vshard.of(storage, 1, 'read').hold();
    while (release === before) await setImmediate();
    await context.vshard.of(storage, 1, 'write').addByService('a');
    await context.space('note').replace({ id: 'a' });
    release();
    assert.equal(await held, null);
  });

  it("joins the remote stack to the caller's, and keeps it from HTTP clients", async () => {
    async function callFromRouter(): Promise<void> {
      await context.vshard.callrw(1, 'app.storage.fail', []);
    }
    await assert.rejects(callFromRouter(), {
      code: 'ROLE_FAILED',
      message: 'no such thing',
      stack: /at failDeepInStorage [^]*--- app\.storage\.fail on [^]*at async callFromRouter/,
    });
    const { body } = await one.request('GET', '/fail');
    const { reference } = (body as { details: { reference: string } }).details;
    const message = `A role failed. The log has the details under the reference ${reference}.`;
    assert.deepEqual(body, { code: 'ROLE_FAILED', message, details: { reference } });
  });

  it('describes admin functions, and calls them with checked arguments', async () => {
    const { body } = await one.request('GET', '/admin/functions');
    assert.partialDeepStrictEqual(body, {
      functions: [
        { name: 'repeat', role: 'app.api', args: [{ name: 'word', required: true }] },
        { name: 'wait', usage: 'Waits' },
      ],
    });
    const call = async (args: object, name = 'repeat'): Promise<unknown> =>
      (await one.request('POST', `/admin/functions/${name}`, { args })).body;
    assert.deepEqual(await call({ word: 'ab', 'max-times': '2', loud: 'true' }), {
      output: ['for admin'],
      result: 'ABAB',
    });
    const rejected: [object, string][] = [
      [{}, 'args.word: is required'],
      [{ word: 'a', max_times: '' }, 'args.max_times: must be a number'],
      [{ word: 5 }, 'args.word: must be a string'],
      [{ wodr: 'a' }, 'args.wodr: "repeat" has no such argument; did you mean "word"?'],
    ];
    for (const [args, message] of rejected)
      assert.partialDeepStrictEqual(await call(args), { code: 'REQUEST_INVALID', message });
    assert.partialDeepStrictEqual(await call({}, 'toString'), { code: 'ROLE_FUNCTION_UNKNOWN' });
    assert.deepEqual(await call({ word: 'no' }), {
      code: 'ROLE_FAILED',
      message: 'not that word',
      effect: 'unknown',
      details: { output: ['for admin'] },
    });
  });

  it('streams what an admin function prints while it runs', async () => {
    const response = await fetch(`${one.url}/admin/functions/wait`, {
      method: 'POST',
      headers: {
        accept: 'application/x-ndjson',
        authorization: `Basic ${btoa(`admin:${COOKIE}`)}`,
      },
    });
    const chunks: string[] = [];
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
      chunks.push(chunk);
      release();
    }
    assert.deepEqual(chunks, [
      '{"print":"waiting"}\n',
      '{"result":{"big":"9223372036854775808"}}\n',
    ]);
  });

  it('provides the services of the running roles', async () => {
    const { services } = context;
    assert.equal(await services.get(storage)?.count(), 1);
    assert.deepEqual(services.get('cartridge.roles.vshard-storage'), {});
    assert.deepEqual(services.get('cache'), new Map([['a', 1]]));
    assert.throws(() => services.set(storage.name, {}), /belongs to role "app.storage"/);
    await one.enable([storage.name]);
    services.set('cache', 'from a stopped role');
    assert.deepEqual([services.get('cache'), services.get(api)], [undefined, undefined]);
    await one.enable([api.name]);
    assert.ok(context.services.get('cache') instanceof Map);
    assert.equal(context.services.get(storage), undefined);
  });
});
