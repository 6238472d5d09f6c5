import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { LockedEngine } from '../../../test-doubles/storages/locked-engine.ts';
import { OWN_SPACES, rulesOf } from './own-spaces.ts';

const SOURCES = new URL('../../../', import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, SOURCES), 'utf8');

describe("the rules of the runtime's spaces", () => {
  it('are required to compile the creation of a space', async () => {
    const engine = await LockedEngine.open();
    // @ts-expect-error The space has no entry in the table.
    engine.now((rows) => rows.createSpace('_unlisted', { format: [] }));
    assert.equal(rulesOf('_unlisted').onMerge, 'local');
  });

  // The compiler cannot check a name whose type has been widened to a string.
  it('cover every name that the source gives a space', () => {
    const naming = /(?:const (?!\w+_SUFFIX)\w+ =|\bname:|return) ['`](_[a-z][a-z_]*:?)(?:'|\$\{)/g;
    const files = globSync('**/*.ts', { cwd: SOURCES, exclude: ['**/*.test.ts', 'test-doubles'] });
    const names = files.flatMap((file) => [...read(file).matchAll(naming)].map(([, name]) => name));
    assert.deepEqual(
      new Set(names),
      new Set(Object.keys(OWN_SPACES).map((name) => name.replace('*', ''))),
    );
  });

  it('apply to all names with a listed beginning', () => {
    assert.equal(rulesOf('_stream_log:orders'), OWN_SPACES['_stream_log:*']);
    assert.equal(rulesOf('_copy_of_order'), OWN_SPACES['_copy_of_*']);
    assert.equal(rulesOf('order').onMerge, 'data');
  });

  it('give a receipt the memory reserve only if its transaction frees memory', async () => {
    const memoryBytes = 32 * 2 ** 20;
    const storage = await LockedEngine.open('memory', memoryBytes);
    storage.now((rows) => {
      rows.createSpace('_receipt', { format: [{ name: 'id', type: 'string' }] });
      rows.createIndex('_receipt', { name: 'id', parts: ['id'] });
      rows.insert('wallets', ['ann', 1, 0]);
    });
    const { budget } = storage.engine.memory;
    budget.add(memoryBytes - budget.usedBytes);
    const receipt = ['r'.repeat(1000)];
    assert.throws(() => storage.now((rows) => rows.insert('_receipt', receipt)), {
      code: 'MEMORY_FULL',
    });
    storage.now((rows) => {
      rows.delete('wallets', ['ann']);
      rows.insert('_receipt', receipt);
    });
    assert.deepEqual(storage.balances(), {});

    // The steps of a mutation may free memory elsewhere, but that counts only until the reserve is used up.
    const commitSteps = (length: number): unknown =>
      storage.now((rows) => {
        rows.held.noteHeldElsewhere();
        return rows.insert('_receipt', ['r'.repeat(length)]);
      });
    commitSteps(3000);
    budget.add(memoryBytes / 4);
    assert.throws(() => commitSteps(9000), { code: 'MEMORY_FULL' });
  });

  it('agree with the guide on what an erasure leaves', () => {
    const [, remains = ''] = read('../../docs/guides/erasing-a-person.md').split('## What remains');
    for (const [name, { remainsAs }] of Object.entries(OWN_SPACES))
      assert.ok(remains.includes(remainsAs ?? ''), `The guide does not say what stays in ${name}.`);
  });
});
