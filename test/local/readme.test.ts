/** The first program that people read is one that runs, and whose rows clients find. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import path from 'node:path';
import { it } from 'node:test';
import { runInThisContext } from 'node:vm';
import type { runCluster } from '@tonearm/runtime';
import { connect } from '@tonearm/runtime/client';
import { type AnyRole, defineRole } from '@tonearm/runtime/role';
import { COOKIE, OneInstance } from '../../runtime/src/testing/one-instance.ts';

type Program = (define: typeof defineRole, run: typeof runCluster) => Promise<void>;

/** The roles that the program would run. */
async function rolesOf(program: string): Promise<readonly AnyRole[]> {
  const body = stripTypeScriptTypes(program.replaceAll(/^import .*\n/gm, ''));
  const start = runInThisContext(`async (defineRole, runCluster) => {${body}}`) as Program;
  const given: AnyRole[] = [];
  await start(defineRole, async ({ roles }) => {
    given.push(...roles);
  });
  return given;
}

it('the application of the README serves', async () => {
  const page = readFileSync(path.resolve(import.meta.dirname, '../../README.md'), 'utf8');
  const roles = await rolesOf(/^```ts\n([\s\S]*?)^```/m.exec(page)?.[1] ?? '');
  await using one = await OneInstance.start(roles, ['app.roles.greetings']);
  const row = { id: 'en', text: 'Hello' };
  const body = { space: 'greeting', object: row };
  const written = await one.request('POST', '/crud/insert_object', body);
  assert.equal(written.status, 200, JSON.stringify(written.body));
  const addresses = `127.0.0.1:${one.port}`;
  await using client = await connect({ addresses, password: COOKIE });
  const found = await client.call('app.roles.greetings.find', ['en']);
  assert.deepEqual(found, { ...row, bucket_id: 16 });
  const elsewhere = client.call('app.roles.other.find', ['en']);
  await assert.rejects(elsewhere, /Role "app.roles.other" does not run on this instance/);
});
