/** Runs the example that mirrors the shop against a real PostgreSQL, with the shop on one instance in this process. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { connect } from '@tonearm/runtime/client';
import { startInstance } from '@tonearm/runtime/testing';
import { mirror as mirrorRole } from '../../examples/shop/mirror/role.ts';
import { shop } from '../../examples/shop/roles/shop.ts';
import { customers, orders, wallets } from '../../examples/shop/roles/spaces.ts';
import { TONEARM } from '../support/programs.ts';
import { hasPostgres, startPostgres } from '../support/servers/postgres.ts';
import { eventually } from '../support/wait-until.ts';
import { MIRROR_USER, ShopMirror } from '../support/workloads/shop-mirror.ts';

const skip = !hasPostgres() && 'no PostgreSQL';

it('the mirror has the rows of the shop, also after a kill and a new copy', { skip }, async () => {
  await using postgres = await startPostgres();
  await using one = await startInstance({
    roles: [shop, mirrorRole],
    enabled: [mirrorRole.name, 'crud-storage', 'crud-router'],
  });
  await using client = await connect({ ...one, timeoutMs: 30_000 });
  await using mirror = new ShopMirror(postgres);
  assert.equal((await one.request('POST', '/admin/database-users', MIRROR_USER)).status, 201);
  const store = client.role<typeof shop>(shop.name);
  await store.addFirstPrices();
  const buy = async (customer_id: string, name: string): Promise<void> => {
    await store.register({ customer_id, name });
    await store.deposit({ customer_id, amount: 1000 });
    await store.checkout({ customer_id, items: [{ sku: 'tea', quantity: 2 }] });
  };
  const rowsOf = async (name: string) => {
    if (name === 'order') return client.space(orders).select([], { first: 100 });
    if (name === 'wallet') return client.space(wallets).select([], { first: 100 });
    return client.space(customers).select([], { first: 100 });
  };
  const catchUp = async (): Promise<void> => {
    const isAcknowledged = async (): Promise<void> => {
      mirror.requireRunning();
      const { status, body } = await one.request('GET', '/admin/streams');
      if (status !== 200) throw new Error(JSON.stringify(body));
      assert.partialDeepStrictEqual(body, { streams: [{ events: 0, copyingBuckets: 0 }] });
    };
    await eventually('the mirror to catch up and acknowledge the backlog', async () => {
      // The backlog is read first, because each comparison starts several `psql` processes.
      await isAcknowledged();
      await mirror.requireEqual(rowsOf);
      await isAcknowledged();
    });
  };

  await buy('ada', "O'Ada \\ $$ ; Ж");
  await buy('bob', 'Bob');
  const tail = ['stream', 'tail', 'mirror', '--url', one.url, '--limit', '2'];
  const [program, ...flags] = TONEARM;
  const { stdout } = await promisify(execFile)(program, [...flags, ...tail], {
    env: { ...process.env, TONEARM_CLUSTER_COOKIE: one.password },
    timeout: 60_000,
  });
  assert.match(stdout, /^\S+Z {2}\d+\/1 {2}insert {2}wallet .*\n.* {2}insert {2}customer .*\n$/);
  mirror.start(one.addresses);
  await catchUp();

  // Dropping the stream discards the events of these changes. The mirror learns of them from the copy that follows.
  await mirror.kill();
  await client.space(orders).delete(['ada', 1]);
  await buy('eve', 'Eve');
  assert.equal((await one.request('DELETE', '/admin/streams/mirror')).status, 200);
  mirror.start(one.addresses);
  await catchUp();

  await client.space(orders).delete(['bob', 1]);
  await catchUp();
});
