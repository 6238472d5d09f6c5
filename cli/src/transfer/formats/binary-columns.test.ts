import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { describe, it, mock } from 'node:test';
import { encode } from '@tonearm/runtime/internal/wire';
import { RowFault, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import { detectLayout } from './csv-layout.ts';
import { readCsv } from './csv-rows.ts';
import { csvWriter } from './csv-text.ts';
import { readJsonLines } from './json-lines.ts';
import { jsonLine } from './json-text.ts';
import { valueOfJson } from './json-values.ts';
import { TextInput } from './text-input.ts';

const spaceOf = (...binaries: readonly string[]): SpaceShape => ({
  name: 'item',
  sequenceField: undefined,
  fields: [
    { name: 'bucket_id', type: 'unsigned', isNullable: true },
    { name: 'note', type: 'string', isNullable: true },
    ...binaries.map((name) => ({ name, type: 'varbinary', isNullable: true }) as const),
  ],
});
const ITEM = spaceOf('data');

type Options = { readonly binary?: readonly string[]; readonly isPipe?: boolean };

/** Each entry of `rows` is a row's binaries in hex, or the reason why the row was rejected. */
async function read(content: string, options: Options = {}, space = ITEM) {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-binary-'));
  using cleanUp = new DisposableStack();
  const file = options.isPipe === true ? '-' : path.join(folder.path, 'items');
  if (file === '-') {
    const pipe = Readable.from(content.split(/^/m).map((line) => Buffer.from(line)));
    const stdin = mock.getter(process, 'stdin', () => pipe);
    cleanUp.defer(() => stdin.mock.restore());
  } else writeFileSync(file, content);
  await using input = await TextInput.open(file, undefined);
  const source = content.startsWith('{')
    ? await readJsonLines(input, space, options)
    : readCsv(input, space, await detectLayout(input, space, options));
  const all: SourceRow[] = [];
  for await (const chunk of source.rows) all.push(...chunk);
  const asRejected = source.rejectedHeader + all.map((row) => row.rejected('a reason')).join('');
  return { rows: all.map(outcomeOf), asRejected };
}

function outcomeOf(row: SourceRow): string {
  try {
    const values = row.read().tuple.slice(2) as (Buffer | null)[];
    return values.map((value) => value?.toString('hex') ?? 'null').join();
  } catch (error) {
    if (!(error instanceof RowFault)) throw error;
    return error.message.replace(/^field "\w+": ".*?" /, '');
  }
}

const FORMATS: Readonly<Record<string, (values: readonly string[], note?: string) => string>> = {
  CSV: (values, note = 'a') => `note,data\n${values.map((data) => `${note},${data}\n`).join('')}`,
  'JSON Lines': (values, note = 'a') =>
    values.map((data) => `${JSON.stringify({ note, data: data || null })}\n`).join(''),
};
const CHOICE = /--binary hex or --binary base64/;

for (const [format, fileOf] of Object.entries(FORMATS))
  describe(`a binary column in ${format}`, () => {
    it('needs --binary if it may be hex', async () => {
      const columns = [
        ['0x12', '0XCAFE'],
        ['0x12', 'AQID'],
        ['0xCAFE', 'AQID'],
        ['89504e470d0a1a0a'],
      ];
      for (const values of columns) await assert.rejects(read(fileOf(values)), CHOICE);
    });

    it('needs no option if it can only be Base64, or the hex of PostgreSQL', async () => {
      const { rows } = await read(fileOf(['0000000000000000', 'AQID', '', '\\x01']));
      assert.deepEqual(rows, ['d34d34'.repeat(4), '010203', 'null', '01']);
    });

    it('follows --binary', async () => {
      const file = fileOf(['0x12', 'CAFE', '\\x01']);
      assert.deepEqual((await read(file, { binary: ['hex'] })).rows, ['12', 'cafe', '01']);
      assert.deepEqual((await read(file, { binary: ['base64'] })).rows, ['d31d76', '080144', '01']);
      const odd = await read(fileOf(['0x', '0x123']), { binary: ['hex'] });
      assert.deepEqual(odd.rows, ['', 'has an odd number of hex digits']);
      await assert.rejects(read(file, { binary: ['note=hex'] }), /no binary field "note"/);
      await assert.rejects(read(file, { binary: ['hex', 'base64'] }), /given twice/);
      await assert.rejects(read(file, { binary: ['hexa'] }), /--binary must be hex, base64/);
    });

    it('is stopped by a value far from the start, in a file and in a pipe', async () => {
      const file = fileOf([...Array.from({ length: 40 }, () => 'AQID'), '0x12'], 'n'.repeat(8192));
      for (const isPipe of [false, true]) await assert.rejects(read(file, { isPipe }), CHOICE);
    });

    it('keeps its encoding in the rejected rows', async () => {
      const { asRejected } = await read(fileOf(['0x12', 'CAFE']), { binary: ['hex'] });
      assert.deepEqual((await read(asRejected)).rows, ['12', 'cafe']);
    });
  });

describe('binary values', () => {
  it('of an export read back, even if all of their Base64 looks like hex', async () => {
    const row = encode([7, 'a', Buffer.from('0x12', 'base64')]);
    const csv = csvWriter(ITEM, ',', false);
    for (const file of [csv.header + csv.lines([row]).toString(), jsonLine(ITEM.fields, row, [])]) {
      assert.match(file, /0x12/);
      assert.deepEqual((await read(file)).rows, ['d31d76']);
      await assert.rejects(read(file.replace('0x12', '0xCAFE')), CHOICE);
      const bare = await read(file.replace('0x12', '0000000000000000'));
      assert.deepEqual(bare.rows, ['d34d34'.repeat(4)]);
    }
    await assert.rejects(read('bucket_id,note,data\n,a,0x12\n'), CHOICE);
    await assert.rejects(read('bucket_id,data\n7,0x12\n'), CHOICE);
  });

  it('are decided per column, with advice that leaves the other columns alone', async () => {
    const [file, space] = ['a,b\n0x12,AAAA\n', spaceOf('a', 'b')];
    await assert.rejects(read(file, {}, space), /--binary a=hex or --binary a=base64/);
    assert.deepEqual((await read(file, { binary: ['a=hex'] }, space)).rows, ['12,000000']);
  });

  it('under a tag are Base64, and hex there is rejected', () => {
    assert.deepEqual(valueOfJson([{ $binary: '0x12' }], 'array'), [Buffer.from('d31d76', 'hex')]);
    assert.throws(() => valueOfJson([{ $binary: '0xCAFE' }], 'array'), /with \\x in place of 0x/);
  });
});
