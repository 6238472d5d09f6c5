/** Tests which stack frames the errors of functions have when they reach a role or a client. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { connect } from '../../client/index.ts';
import { AppError, defineRole, defineSpace, mutation } from '../../roles/api/index.ts';
import { startRole } from '../../testing/index.ts';

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const kinds = z.enum(['refusal', 'missing', 'duplicate', 'mistake', 'fault']);
const EXPECTED = ['refusal', 'missing', 'duplicate'] as const;

const fail = mutation({
  input: kinds,
  by: () => 'a',
  run: function failInStorage(tx, kind) {
    if (kind === 'refusal') throw new AppError('POOR', { status: 409 });
    if (kind === 'fault') throw new RangeError('no such thing');
    if (kind === 'missing') tx(notes).getOrThrow('a');
    tx(notes).insert({ id: 'a' });
    tx(notes).insert({ id: 'a', ...(kind === 'mistake' && { unknown: 1 }) });
  },
});
const app = defineRole({ name: 'app', spaces: [notes], functions: { fail } });

async function stackOf(call: () => Promise<unknown>): Promise<string> {
  try {
    await call();
  } catch (error) {
    return (error as Error).stack ?? '';
  }
  return assert.fail('The call has succeeded.');
}

describe("the error of a role's function", () => {
  it('has the frames of the function only if it is unexpected', async (t) => {
    const role = await startRole(app);
    t.after(() => role.stop());
    await using client = await connect({
      addresses: role.addresses,
      user: 'admin',
      password: role.password,
    });
    for (const kind of EXPECTED) {
      const stack = await stackOf(() => role.functions.fail(kind));
      assert.doesNotMatch(stack, /failInStorage/);
      assert.match(stack, /at async stackOf/);
      const inClient = await stackOf(() => client.role<typeof app>('app').fail(kind));
      assert.match(inClient, /^(App|Cluster)Error: .*$/);
    }
    for (const kind of ['mistake', 'fault'] as const)
      assert.match(await stackOf(() => role.functions.fail(kind)), /failInStorage/);
  });

  it('always has them with expose_errors', async (t) => {
    const role = await startRole(app, { options: { expose_errors: true } });
    t.after(() => role.stop());
    for (const kind of kinds.options)
      assert.match(await stackOf(() => role.functions.fail(kind)), /failInStorage/);
  });
});
