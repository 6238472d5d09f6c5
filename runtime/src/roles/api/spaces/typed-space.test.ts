/** Operations on a declared space. As in `define-space.test.ts`, lines under `@ts-expect-error` must not compile. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Crud } from '../crud.ts';
import { defineSpace } from './define-space.ts';
import { typedSpace, withSpaces } from './typed-space.ts';

const employees = defineSpace({
  name: 'employee',
  format: [
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'id', type: 'string' },
    { name: 'salary', type: 'unsigned' },
  ],
  indexes: [
    { name: 'primary', parts: ['id'] },
    { name: 'bucket_id', unique: false, parts: ['bucket_id'] },
    { name: 'salary', unique: false, parts: ['salary'] },
  ],
});

/** A fake crud whose operations return their own name and arguments. */
const echo = new Proxy({} as Crud, {
  get:
    (_crud, operation) =>
    async (...args: readonly unknown[]) => [operation, ...args],
});

describe('typedSpace', () => {
  const staff = typedSpace(echo, employees);

  it('passes the name of the space to each operation', async () => {
    const jane = { id: 'jane', salary: 5 };
    assert.deepEqual(await staff.insert(jane), ['insert', 'employee', jane]);
    assert.deepEqual(await staff.len({ timeoutMs: 5 }), ['len', 'employee', { timeoutMs: 5 }]);
    const operations = Object.keys(staff);
    assert.equal(operations.length, 19);
  });

  it('returns undeclared fields only with keepUndeclared', async () => {
    const notes = defineSpace({
      name: 'note',
      fields: {
        id: 'string',
        body: { type: 'string', storedAs: 'text' },
        old: { type: 'string', default: '', isRetired: true },
      },
      primaryKey: ['id'],
      shardingKey: ['id'],
    });
    const stored = { bucket_id: 7, id: 'a', text: 'hi', old: '', body: 'other', stars: 3 };
    const one = async () => stored;
    const crud = withSpaces({ get: one, replace: one, select: async () => [stored] } as never);
    assert.deepEqual(await crud.space(notes).get('a'), { id: 'a', body: 'hi' });
    const keeping = crud.space(notes, { keepUndeclared: true });
    const row = { id: 'a', body: 'hi', stars: 3 };
    assert.deepEqual(await keeping.get('a'), row);
    assert.deepEqual(await keeping.replace(row), row);
    assert.deepEqual(await keeping.select(), [row]);
  });

  it('narrows the row type to the requested fields', () => {
    async function read(): Promise<readonly unknown[]> {
      const row = await staff.get('jane', { fields: ['id'] });
      const [first] = await staff.select([], { fields: ['salary'], first: 1 });
      // @ts-expect-error There is no field "age".
      await staff.get('jane', { fields: ['age'] });
      // @ts-expect-error The salary was not asked for.
      const hidden: unknown = row?.salary;
      return [row?.id, first?.salary, hidden];
    }
    assert.equal(typeof read, 'function');
  });

  it('accepts only the keys, indexes and update operations of its space', () => {
    async function write(): Promise<void> {
      // @ts-expect-error The key is a string.
      await staff.delete(5);
      // @ts-expect-error There is no index "name".
      await staff.min('name');
      // @ts-expect-error "+" does not apply to a string.
      await staff.update('jane', [['+', 'id', 1]]);
      // @ts-expect-error The salary is missing.
      await staff.insertMany([{ id: 'jane' }]);
      // @ts-expect-error In a role, operations take no signal.
      await staff.len({ signal: AbortSignal.timeout(1) });
    }
    assert.equal(typeof write, 'function');
  });
});
