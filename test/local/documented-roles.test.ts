/** The manual's examples compile, and every role in it works when its rows are on two replica sets. */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, it } from 'node:test';
import { AppError, type Client, connect } from '@tonearm/runtime/client';
import { defineRole, queryAll } from '@tonearm/runtime/role';
import { startCluster, type TestCluster } from '@tonearm/runtime/testing';
import { z } from 'zod';
import { bodyOf } from '../../runtime/src/testing/admin-request.ts';
import { outputOf, runTonearm } from '../support/clients/tonearm-command.ts';
import { pagesWithExamples } from '../support/manual/pages.ts';
import { typeErrors } from '../support/manual/type-errors.ts';
import { writeDocumentedApplication } from '../support/projects/documented-roles.ts';
import { waitUntil } from '../support/wait-until.ts';

const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`);

const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-docs-'));
const { main, files, roles } = writeDocumentedApplication(folder);
let cluster: TestCluster;
let client: Client;

before(async () => {
  // Rows are spread over two replica sets, and the test sends every request to the first. This exposes a role that
  // wrongly reads only local rows. The role `stamp` need not be listed: it is permanent, so every instance runs it.
  const replicaSets = ['a', 'b'].map((name) => ({
    name,
    roles: roles.filter((role) => role !== 'stamp'),
  }));
  const env = { JWT_SECRET: 'the secret of the documented roles' };
  cluster = await startCluster({
    main,
    replicaSets,
    env,
    failover: 'disabled',
    timeoutMs: 180_000,
  });
  client = await connect(cluster);
});

after(async () => {
  await client.close();
  await cluster.stop();
  rmSync(folder, { recursive: true });
});

async function send(method: string, route: string, body?: unknown): Promise<unknown> {
  const answer = await cluster.request(method, route, body);
  assert.ok(answer.status < 300, `${method} ${route}: ${JSON.stringify(answer)}`);
  return answer.body;
}

const insert = (space: string, object: object): Promise<unknown> =>
  send('POST', '/crud/insert_object', { space, object });

/** Counts rows with the admin function from the role API page. */
function rowsOnEachSet(space: string): Promise<readonly number[]> {
  return Promise.all(
    cluster.instances.map(async (one) => {
      const answer = await one.request('POST', '/admin/functions/count_rows', {
        args: { space },
      });
      return (bodyOf(answer) as { readonly result: number }).result;
    }),
  );
}

async function assertSpread(space: string): Promise<void> {
  const counts = await rowsOnEachSet(space);
  assert.ok(
    counts.every((count) => count > 0),
    `${space} has ${counts.join(' and ')} rows`,
  );
}

it('README: counts every key', async () => {
  for (const id of [...KEYS, ...KEYS])
    await client.call('app.roles.counting.add', [{ id, amount: 2 }]);
  for (const id of KEYS) assert.equal(await client.call('app.roles.counting.read', [id]), 4);
  await assertSpread('counter');
});

it('first application: finds every greeting', async () => {
  for (const id of KEYS) await send('POST', '/greetings', { id, text: id });
  for (const id of KEYS) assert.deepEqual(await send('GET', `/greetings/${id}`), { id, text: id });
  assert.equal((await cluster.request('GET', '/greetings/none')).status, 404);
  await assertSpread('greeting');
});

it('template and tutorial: finds every note, and sells every product', async () => {
  assert.equal(await send('GET', '/hours'), 'Open from 9 to 5');
  const products = KEYS.map((sku) => ({ sku, stock: 3 }));
  for (const id of KEYS) await send('POST', '/notes', { id, text: id });
  for (const product of products) await send('POST', '/products', product);
  for (const id of KEYS) assert.deepEqual(await send('GET', `/notes/${id}`), { id, text: id });
  for (const sku of KEYS)
    assert.deepEqual(await send('POST', '/sales', { sku }), { sku, stock: 2 });
  await send('POST', '/sales', { sku: KEYS[0] });
  const lowStock = (below: number) => client.call('app.roles.storage.lowStock', [{ below }]);
  assert.deepEqual(await lowStock(2), [{ sku: KEYS[0], stock: 1 }]);
  assert.partialDeepStrictEqual(await lowStock(3), [
    { stock: 1 },
    ...KEYS.slice(1).map(() => ({ stock: 2 })),
  ]);
  assert.equal((await cluster.request('POST', '/notes', { id: '', text: '' })).status, 400);
  await assertSpread('note');
  await assertSpread('product');
});

it('browsers: only the members of a room use it', async () => {
  const logIn = async (user: string) => {
    const { token } = (await send('POST', '/log-in', { user, password: 'a password' })) as {
      token: string;
    };
    const headers = { authorization: `Bearer ${token}` };
    return async (name: string, input: object = {}) =>
      (
        await cluster.request(
          'POST',
          `/api/call/${name}`,
          { input: { room: 'lobby', ...input } },
          { headers },
        )
      ).body;
  };
  const [ada, max] = [await logIn('ada'), await logIn('max')];
  await assert.rejects(
    send('POST', '/log-in', { user: 'ada', password: 'another one' }),
    /LOGIN_FAILED/,
  );
  await ada('create');
  await ada('send', { id: '1', text: 'Hello' });
  assert.partialDeepStrictEqual(await max('create'), { code: 'TAKEN' });
  assert.partialDeepStrictEqual(await max('messages', { first: 1 }), { code: 'FORBIDDEN' });
  await ada('invite', { user: 'max' });
  assert.partialDeepStrictEqual(await max('messages', { first: 1 }), {
    result: { rows: [{ user: 'ada', text: 'Hello' }] },
  });
});

it('low-level API: a transfer credits its recipient, or changes nothing', async () => {
  for (const customer of KEYS) {
    for (const name of ['current', 'savings'])
      await insert('account', { customer, name, balance: 10 });
    const transfer = (from: string, to: string, amount: number) =>
      cluster.request('POST', '/transfers', { customer, from, to, amount });
    assert.equal((await transfer('current', 'none', 1)).status, 404);
    assert.equal((await transfer('current', 'savings', 11)).status, 400);
    assert.partialDeepStrictEqual((await transfer('current', 'savings', 10)).body, { balance: 20 });
    assert.partialDeepStrictEqual((await transfer('savings', 'current', 3)).body, { balance: 3 });
  }
  await assertSpread('account');
});

it('low-level API: creates a space from its format, and serves an RPC', async () => {
  for (const employee_id of KEYS) await insert('employee', { employee_id, salary: 1 });
  await assertSpread('employee');
  assert.equal(await client.call('app.roles.porter.greet', ['Ada']), 'Hello Ada!');
});

it('role API: config, routes and services', async () => {
  await cluster.patchConfig({
    'app.roles.greeter': { who: 'Ada' },
    'app.roles.rates': { EUR: 1.5 },
  });
  assert.equal(await send('GET', '/greeting'), 'Hello Ada!');
  assert.deepEqual(await send('GET', '/euro'), { rate: 1.5 });
  assert.deepEqual(await send('GET', '/double?value=21'), { result: 42 });
});

it('functions: the bank adds up', async () => {
  for (const customer_id of KEYS) {
    await client.call('app.roles.bank.deposit', [{ customer_id, amount: 5 }]);
    await client.call('app.roles.bank.withdraw', [{ customer_id, amount: 2 }]);
    assert.equal(await client.call('app.roles.bank.balance', [customer_id]), 3);
  }
  assert.equal(await client.call('app.roles.bank.total'), 3 * KEYS.length);
  await assertSpread('wallet');
});

it('across keys: a gift is never seen half done, and a donation is credited or refunded', async () => {
  const call = (name: string, ...args: object[] | [string]): Promise<unknown> =>
    client.call(`app.roles.${name}`, args);
  for (const id of KEYS) await insert('player', { id, coins: 10 });
  await assertSpread('player');
  const pairs = KEYS.slice(0, 10).map((one, at) => [one, KEYS[at + 10] ?? ''] as const);
  const plays = pairs.map(async ([from, to]) => {
    const gifts = [3, 4].map((coins) => call('game.give', { from, to, coins }));
    const sums = [from, from].map((other) => call('game.sum', { one: to, other }));
    assert.deepEqual((await Promise.all([...sums, ...gifts])).slice(0, 2), [20, 20]);
    await assert.rejects(call('game.give', { from, to, coins: 4 }), { code: 'TOO_POOR' });
    await assert.rejects(call('game.give', { from, to: 'none', coins: 1 }), { code: 'NOT_FOUND' });
    for (const recipient of [to, 'none'])
      await call(
        'donations.donate',
        { from, to: recipient, coins: 1 },
        { wait_for: 'mutationJobs' },
      );
    assert.deepEqual([await call('game.coinsOf', from), await call('game.coinsOf', to)], [2, 18]);
  });
  await Promise.all(plays);
  await assert.rejects(call('game.addCoins', { id: KEYS[0], coins: 1 }), /addCoins/);
});

/** These give the client the types of the guide's job and of its `top`. */
type JobWith<Input> = { kind: 'mutation'; name: string; '~types'?: { input: Input } };
const ranking = defineRole({
  name: 'ranking',
  functions: {
    top: queryAll({
      input: z.object({ at: z.int() }),
      run: (): { cents: number }[] => [],
      merge: (parts) => parts.flat(),
    }),
  },
});

it('totals and ranks: usage, a live ranking, a correction and invoices need no table of sums', async () => {
  const call = (name: string, input: object): Promise<unknown> =>
    client.call(`app.roles.metering.${name}`, [input]);
  const at = Date.UTC(2020, 0);
  const event = (customer: string, id: string, quantity: number) =>
    ({ customer, id, meter: 'api', at: at + quantity, quantity, cents: 2 * quantity }) as const;
  for (const [index, customer] of KEYS.entries()) {
    await call('register', { customer });
    await call('record', event(customer, 'a', index));
    await insert('usage_event', event(customer, 'b', 1));
  }
  await assertSpread('usage_event');
  const customer = 'key-4';
  const january = { customer, at, meter: 'api', count: 2, quantity: 5, cents: 10 };
  assert.deepEqual(await call('usage', { customer, at }), [january]);
  assert.equal(await call('rank', { at, cents: await call('spent', { customer, at }) }), 16);

  const reprice = client.job<JobWith<object>>('reprice');
  const firsts: unknown[] = [];
  for await (const top of client.role<typeof ranking>('app.roles.metering').top.watch({ at })) {
    firsts.push(top[0]?.cents);
    if (firsts.length === 1) await reprice.wait(await reprice.enqueue({ meter: 'api', price: 3 }));
    if (top.every(({ cents }, place) => cents === 3 * (KEYS.length - place))) break;
  }
  assert.deepEqual([firsts[0], firsts.at(-1)], [40, 60]);

  const close = client.job<JobWith<undefined>>('close-months');
  await close.wait(await close.enqueue(undefined));
  await send('POST', '/crud/delete', { space: 'usage_event', key: [customer, 'a'] });
  assert.equal(await call('spent', { customer, at }), 3);
  const invoice = await send('POST', '/crud/get', { space: 'invoice', key: [customer, at] });
  assert.equal((invoice as { rows: { cents: number }[] }).rows[0]?.cents, 15);
});

it('unique values: an address has one owner, also while users race for it', async () => {
  const users = KEYS.map((key) => `user-${key}`);
  const emailOf = (user: string): Promise<unknown> =>
    client.call('app.roles.members.emailOf', [user]);
  const set = async (user_id: string, email: string): Promise<boolean> => {
    try {
      await client.call('app.roles.members.setEmail', [{ user_id, email }]);
      return true;
    } catch (error) {
      if (error instanceof AppError && error.code === 'EMAIL_TAKEN') return false;
      throw error;
    }
  };
  const addresses = KEYS.slice(0, 10).map((key) => `${key}@example.com`);
  const held = new Map<string, string>();
  // In the first round, two users sign up with each address. Later, they change to ones that are taken or being released.
  for (let round = 0; round < 6; round++) {
    const pool = round === 0 ? addresses : [...addresses, 'x@example.com', 'y@example.com'];
    const changes = users.map(async (user, at) => {
      const email = pool[(at * (round + 1) + round) % pool.length] ?? '';
      if (await set(user, email.toUpperCase())) held.set(user, email);
    });
    await Promise.all(changes);
    if (round === 0) assert.equal(held.size, addresses.length);
    assert.equal(new Set(held.values()).size, held.size);
    for (const user of users) assert.equal(await emailOf(user), held.get(user) ?? null);
    for (const email of pool) {
      const [owner = null] = [...held].find(([, own]) => own === email) ?? [];
      assert.equal(await client.call('app.roles.members.ownerOf', [email]), owner);
    }
  }
  assert.ok(await set('returning', 'old@example.com'));
  assert.ok(await set('returning', 'new@example.com'));
  assert.ok(await set('returning', 'old@example.com'));
  assert.deepEqual(
    [await set('other', 'old@example.com'), await set('other', 'new@example.com')],
    [false, true],
  );
  await assertSpread('member');
  await assertSpread('email_claim');
});

it('erasing a person: a mutation and the command erase keys on both replica sets', async () => {
  const call = (name: string, ...args: unknown[]) => client.call(`app.roles.members.${name}`, args);
  const users = KEYS.map((key) => `leaving-${key}`);
  const signUp = (user_id: string) =>
    call('setEmail', { user_id, email: `${user_id}@example.com` }, { idempotency_key: 'sign-up' });
  const before = await rowsOnEachSet('member');
  for (const user of users) await signUp(user);
  const saved = await send('POST', '/admin/keys/export', { key: users[0], spaces: ['member'] });
  const [last = '', ...others] = users.toReversed();
  for (const user of others) await call('erase', user);
  const through = { httpPort: Number(new URL(cluster.url).port) };
  const args = ['key', 'erase', '--space', 'member', '--yes', last];
  assert.match(outputOf(await runTonearm(through, args, cluster.password)), /member +1\n/);
  for (const bucket_id of [1, 300]) {
    const object = { user_id: 'misplaced', email: 'misplaced@example.com' };
    await send('POST', '/crud/insert_object', { space: 'member', object, opts: { bucket_id } });
  }
  const misplaced = await runTonearm(through, args.with(-1, 'misplaced'), cluster.password);
  assert.match(outputOf(misplaced), /member +2\nOf these, in other buckets/);
  assert.deepEqual(await rowsOnEachSet('member'), before);
  await assertSpread('_erasure');
  for (const user of users) await assert.rejects(signUp(user), { code: 'KEY_ERASED' });
  const { warnings, ...copy } = saved as { warnings: unknown };
  assert.equal((await cluster.request('POST', '/admin/keys/restore', copy)).status, 410);
});

it('schema: stores orders on both replica sets', async () => {
  for (const customer_id of KEYS)
    await insert('order', { customer_id, order_id: '1', status: 'new', lines: [] });
  await assertSpread('order');
});

it('background work: a task saves the quotes of a feed on both replica sets', async () => {
  const quotes = JSON.stringify(KEYS.map((symbol) => ({ symbol, cents: 1 })));
  const url = `data:application/json,${encodeURIComponent(quotes)}`;
  await cluster.patchConfig({ 'app.roles.feed': { url } });
  await waitUntil('every quote is saved', async () => {
    const counts = await rowsOnEachSet('quote');
    return counts.reduce((sum, count) => sum + count, 0) === KEYS.length;
  });
  await cluster.patchConfig({ 'app.roles.feed': {} });
  await assertSpread('quote');
});

it('monitoring: a metric counts the orders', async () => {
  await Promise.all(KEYS.map(() => send('POST', '/orders')));
  assert.match(String(await send('GET', '/metrics')), /^orders_placed_total\{.*\} 20$/m);
});

it('GraphQL: forgets every guest', async () => {
  for (const name of KEYS) await insert('guest', { name });
  await assertSpread('guest');
  for (const name of KEYS) {
    const query = `mutation { forget(name: "${name}") }`;
    assert.deepEqual(await send('POST', '/admin/api', { query }), { data: { forget: true } });
  }
});

it('security and config: protects a route, and amends a change', async () => {
  assert.equal((await fetch(`${cluster.url}/orders/1`, { method: 'DELETE' })).status, 401);
  await send('DELETE', '/orders/1');
  await cluster.patchConfig({ limits: { most: 1 } });
  assert.ok('changed' in (await cluster.downloadConfig()));
  await assert.rejects(cluster.patchConfig({ limits: null }), /may not be removed/);
});

it('runs every role on both replica sets, without a warning about its code', async () => {
  for (const instance of cluster.instances) {
    const running = (await instance.status()).roles;
    assert.deepEqual(
      roles.filter((role) => !running.includes(role)),
      [],
    );
    assert.deepEqual(instance.log().match(/^.*"warning":.*$/gm), null);
  }
});

it('compiles every example under strict, and names the page and line of each planted mistake', () => {
  const text = readFileSync(new URL('fixtures/mistaken-page.txt', import.meta.url), 'utf8');
  const planted = text
    .split('\n')
    .flatMap((line, at) => (line.endsWith('wrong') ? `planted:${at + 1}` : []));
  const errors = typeErrors(folder, [...pagesWithExamples(), { name: 'planted', text }], files);
  assert.deepEqual(
    errors.map((error) => /^planted:\d+/.exec(error)?.[0] ?? error),
    planted,
  );
});

it('rejects a diff that does not apply, and a block that hides an earlier one', () => {
  const check = (text: string) => () => typeErrors(folder, [{ name: 'edits', text }], []);
  assert.throws(check('Edit `main.ts`:\n```diff\n-gone\n```'), /edits:3: main.ts has no gone/);
  assert.throws(check('Create `a.ts`:\n```ts\n1;\n```\n'.repeat(2)), /edits:7: .* unchecked/);
});
