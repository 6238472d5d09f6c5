import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { describe, it, mock } from 'node:test';
import { encode } from '@tonearm/runtime/wire';
import { RowFault, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import { Notes } from '../notes.ts';
import type { BinaryOptions } from './binary-columns.ts';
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

class QuietNotes extends Notes {
  override warn(text: string): void {
    this.warnings.push(text);
  }
}

type Options = BinaryOptions & { readonly isPipe?: boolean };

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
  const notes = new QuietNotes();
  await using input = await TextInput.open(file, undefined, notes);
  const source = content.startsWith('{')
    ? await readJsonLines(input, space, options, notes)
    : readCsv(input, space, await detectLayout(input, space, options, notes), notes);
  const all: SourceRow[] = [];
  for await (const chunk of source.rows) all.push(...chunk);
  const asRejected = source.rejectedHeader + all.map((row) => row.rejected('a reason')).join('');
  return { rows: all.map(outcomeOf), asRejected, warnings: notes.warnings.join('\n') };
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
    it('is hex with a warning if all of its values start with 0x', async () => {
      const file = fileOf(['0x12', '0XCAFE', '0x', '', '\\x01', '0x123']);
      const { rows, warnings } = await read(file);
      assert.deepEqual(rows, ['12', 'cafe', '', 'null', '01', 'has an odd number of hex digits']);
      assert.match(warnings, CHOICE);
      await assert.rejects(read(file, { strict: true }), CHOICE);
    });

    it('follows --binary without a warning', async () => {
      const file = fileOf(['0x12', 'CAFE', '\\x01']);
      for (const [binary, rows] of [
        ['hex', ['12', 'cafe', '01']],
        ['base64', ['d31d76', '080144', '01']],
      ] as const)
        assert.partialDeepStrictEqual(await read(file, { binary, strict: true }), {
          rows,
          warnings: '',
        });
      await assert.rejects(read(file, { binary: 'note=hex' }), /no binary field "note"/);
      await assert.rejects(read(file, { binary: 'hexa' }), /--binary must be hex, base64/);
    });

    it('stays Base64 if a few values start with 0x by chance, and is never half hex', async () => {
      assert.deepEqual((await read(fileOf(['0x12', 'AQID']), { strict: true })).rows, [
        'd31d76',
        '010203',
      ]);
      for (const values of [
        ['0xCAFE', 'AQID'],
        ['0x12', '0x34', '0x5G'],
      ])
        for (const [at, row] of (await read(fileOf(values))).rows.entries())
          assert.match(row, values[at] === 'AQID' ? /^010203$/ : CHOICE);
      assert.match((await read(fileOf(['89504e470d0a1a0a']))).warnings, CHOICE);
    });

    it('is decided by values far from the start, in a file and in a pipe', async () => {
      const filler = Array.from({ length: 40 }, () => '');
      const note = 'n'.repeat(8192);
      for (const isPipe of [false, true]) {
        const ends = async (values: readonly string[]): Promise<string[]> =>
          (await read(fileOf(values, note), { isPipe })).rows.filter((row) => row !== 'null');
        assert.deepEqual(await ends([...filler, '0x12']), ['12']);
        assert.deepEqual(await ends(['0x12', ...filler, 'AQID']), ['d31d76', '010203']);
      }
    });

    it('is not judged anew from the rejected rows alone', async () => {
      const [head, row] = (await read(fileOf(['0x12', 'AQID']))).asRejected.split(/^/m);
      if (format === 'CSV') assert.deepEqual((await read(`${head}${row}`)).rows, ['d31d76']);
      else await assert.rejects(read(head!), CHOICE);
      const { asRejected } = await read(fileOf(['0xCAFE']));
      assert.deepEqual((await read(asRejected)).rows, ['cafe']);
    });
  });

describe('binary values', () => {
  it('of an export read back, even if all of their Base64 looks like hex', async () => {
    const row = encode([7, 'a', Buffer.from('0x12', 'base64')]);
    const csv = csvWriter(ITEM, ',', false);
    for (const file of [csv.header + csv.lines([row]), jsonLine(ITEM.fields, row, [])]) {
      assert.match(file, /0x12/);
      assert.deepEqual((await read(file, { strict: true })).rows, ['d31d76']);
      assert.match((await read(file, {}, spaceOf('data', 'added'))).rows.join(), /^d31d76/);
      assert.deepEqual((await read(file.replace('0x12', '0xCAFE'))).rows, ['cafe']);
    }
    assert.deepEqual((await read('bucket_id,note,data\n,a,0x12\n')).rows, ['12']);
  });

  it('are decided per column, with advice that leaves the other columns alone', async () => {
    const [file, space] = ['a,b\n0x12,AAAA\n', spaceOf('a', 'b')];
    const { rows, warnings } = await read(file, {}, space);
    assert.deepEqual(rows, ['12,000000']);
    assert.match(warnings, /--binary a=hex or --binary a=base64/);
    assert.deepEqual((await read(file, { binary: 'a=hex', strict: true }, space)).rows, rows);
  });

  it('under a tag are Base64, and hex there is rejected', () => {
    assert.deepEqual(valueOfJson([{ $binary: '0x12' }], 'array'), [Buffer.from('d31d76', 'hex')]);
    assert.throws(() => valueOfJson([{ $binary: '0xCAFE' }], 'array'), /with \\x in place of 0x/);
  });
});
