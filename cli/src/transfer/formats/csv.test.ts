import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { after, describe, it, mock } from 'node:test';
import {
  DateTime,
  Decimal,
  encode,
  type FieldType,
  plainValue,
  type Tuple,
} from '@tonearm/runtime/internal/wire';
import { parse } from 'csv-parse/sync';
import * as fc from 'fast-check';
import { RowFault, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import { type CsvOptions, detectLayout } from './csv-layout.ts';
import { type CsvRecord, lineOf, RecordSplitter } from './csv-records.ts';
import { readCsv } from './csv-rows.ts';
import { csvWriter } from './csv-text.ts';
import { readJsonLines } from './json-lines.ts';
import { TextInput } from './text-input.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-csv-'));
const spaceOf = (types: Readonly<Record<string, FieldType>>): SpaceShape => ({
  name: 'item',
  sequenceField: undefined,
  fields: Object.entries(types).map(([name, type]) => ({ name, type, isNullable: name !== 'id' })),
});
const ITEM = spaceOf({
  id: 'unsigned',
  a: 'string',
  b: 'string',
  price: 'decimal',
  qty: 'unsigned',
  at: 'datetime',
  bucket_id: 'unsigned',
});

/**
 * Parses `content` as CSV, or as JSON Lines if it starts with a brace. Each entry of the returned `rows` is either a row's values without its `id`, or the reason
 * why the row was rejected.
 */
async function read(
  content: string | Buffer | Readable,
  options: CsvOptions & { encoding?: string } = {},
  space = ITEM,
) {
  using cleanUp = new DisposableStack();
  const file = content instanceof Readable ? '-' : path.join(folder, 'items.txt');
  if (content instanceof Readable) {
    const stdin = mock.getter(process, 'stdin', () => content);
    cleanUp.defer(() => stdin.mock.restore());
  } else writeFileSync(file, content);
  await using input = await TextInput.open(file, options.encoding);
  const layout = input.sample.startsWith('{')
    ? undefined
    : await detectLayout(input, space, options);
  const source = layout
    ? readCsv(input, space, layout)
    : await readJsonLines(input, space, options);
  const filled = (tuple: Tuple): number[] => tuple.flatMap((one, at) => (one === null ? [] : at));
  const shown = (tuple: Tuple): number[] =>
    (layout?.header.columns ?? filled(tuple))
      .filter((at) => at !== undefined)
      .filter((at) => at !== 0);
  const rows: ((string | null)[] | string)[] = [];
  const tuples: Tuple[] = [];
  let rejected = source.rejectedHeader;
  const all: SourceRow[] = [];
  for await (const chunk of source.rows) all.push(...chunk);
  for (const row of all) {
    try {
      const { tuple } = row.read();
      tuples.push(tuple);
      rows.push(
        shown(tuple).map(
          (at) => (plainValue(tuple[at] ?? null) as Decimal | null)?.toString() ?? null,
        ),
      );
    } catch (error) {
      if (!(error instanceof RowFault)) throw error;
      rows.push(error.message);
      rejected += row.rejected(error.message);
    }
  }
  return { rows, tuples, rejected, settings: source.settings };
}

const prices = async (
  cells: readonly string[],
  options?: CsvOptions,
  delimiter = ';',
): Promise<unknown[]> =>
  (
    await read(
      `id${delimiter}price\n${cells.map((cell) => `1${delimiter}${cell}\n`).join('')}`,
      options,
    )
  ).rows.flat();

/** It is longer than the sample from which the layout is detected. */
const LONG = 'ë'.repeat(300_000);

describe('reading CSV and JSON Lines', () => {
  after(() => rmSync(folder, { recursive: true }));

  it('reads 1,459 only where the file proves its meaning', async () => {
    assert.deepEqual(await prices(['1,459', '1,5']), ['1.459', '1.5']);
    assert.deepEqual(await prices(['1,459', '2,000.5']), ['1459', '2000.5']);
    assert.deepEqual(await prices(['1.459', '2.000.000']), ['1459', '2000000']);
    assert.deepEqual(await prices(['1.459', '0.125']), ['1.459', '0.125']);
    assert.deepEqual(await prices(['1.459'], {}, ','), ['1.459']);
    for (const cells of [
      ['1,459'],
      ['1.459'],
      ['1,459', '1.5'],
      ['1.459', '1,5'],
      ['1,459', '2,000.5', '1,5'],
    ])
      await assert.rejects(prices(cells), /,?459" in the field "price" on line 2 .* --decimal/);
    await assert.rejects(prices(['4.5', '4,5']), /"4,5" .* line 3 has a decimal comma, but "4.5"/);
    assert.deepEqual(await prices(['1,459', '1.5'], { decimal: 'comma' }), [
      '1.459',
      'field "price": "1.5" is not a number with a decimal comma',
    ]);
  });

  it('takes no evidence from rows that it will not import', async () => {
    await assert.rejects(read('id;price\n1;1,250\n2;1,5;extra\n'), /--decimal/);
    const { rows } = await read('$space,id,price,size\nitem,1,1.250,\nother,2,"1,5",9\n');
    assert.deepEqual(rows, [['1.250']]);
  });

  it('stops at whatever has two readings, and reads it with the option that the error names', async () => {
    const files: readonly (readonly [string, string, CsvOptions, ...(string | null)[]])[] = [
      [
        'id\tprice\n1\t1.250\n',
        '--decimal point to read it as 1.25',
        { decimal: 'point' },
        '1.250',
      ],
      [
        'id\tprice\n1\t1,250\n',
        '--decimal comma to read it as 1.25',
        { decimal: 'comma' },
        '1.250',
      ],
      ['id,qty\n1,"1,200"\n', '--decimal point to read it as 1200', { decimal: 'point' }, '1200'],
      ['id,qty\n1,2.000\n', '--decimal comma to read it as 2000', { decimal: 'comma' }, '2000'],
      ['{"id":1,"qty":"2.000"}', '--decimal point', { decimal: 'point' }, '2'],
      ['{"id":1,"price":"1,250"}', '--decimal comma', { decimal: 'comma' }, '1.250'],
      [
        '{"id":1,"at":"1/2/2026"}',
        '--date-order mdy',
        { dateOrder: 'mdy' },
        '2026-01-02T00:00:00Z',
      ],
      ['id\ta\n1\tC:\\temp\n', '--quoting none', { quoting: 'none' }, 'C:\\temp'],
      ['id\ta\n1\t"Hello"\n', '--quoting csv', { quoting: 'csv' }, 'Hello'],
      [
        'id\ta\n1\t"Hello"\n2\t5" disk\n',
        '--quoting none',
        { quoting: 'none' },
        '"Hello"',
        '5" disk',
      ],
      ['id\ta\n1\t"a, b"\n2\tc, d\n', '--quoting none', { quoting: 'none' }, '"a, b"', 'c, d'],
      ['id\ta\n1\t"a\n2\tb"\n', '--quoting none', { quoting: 'none' }, '"a', 'b"'],
      [
        'id\ta\n1\t\\N\n2\tC:\\Users\n',
        '--quoting none',
        { quoting: 'none', null: '\\N' },
        null,
        'C:\\Users',
      ],
      ['id,a\n1,NULL\n', "--null 'NULL'", { null: 'NULL' }, null],
      ['id,a\n1,\\N\n2,\n', "--null ''", { null: '' }, '\\N', null],
      [
        'id,prise,a\n1,2,x\n',
        'did you mean "price"? Rename it, or give --ignore-column prise',
        { ignoreColumn: ['prise'] },
        'x',
      ],
      [',id,a\n0,1,x\n', '--ignore-column 1', { ignoreColumn: ['1'] }, 'x'],
      ['id;a;\n1;x;\n2;y;note\n', '--ignore-column 3', { ignoreColumn: ['3'] }, 'x', 'y'],
      ['id,qty %,qty\n1,5,40\n', "--ignore-column 'qty %'", { ignoreColumn: ['qty %'] }, '40'],
      [',1,id,a\n0,9,1,x\n', '--ignore-column 1', { ignoreColumn: ['1'] }, 'x'],
      ['id,a,a\n1,x,y\n', '--ignore-column 3', { ignoreColumn: ['3'] }, 'x'],
      ['{"id":1,"a":"x","it\'s":0}', "--ignore-column 'it'\\''s'", { ignoreColumn: ["it's"] }, 'x'],
      ['{"id":1,"qty":40,"qty %":5}', "--ignore-column 'qty %'", { ignoreColumn: ['qty %'] }, '40'],
      ['1;1,250\nid;price\n2;3\n', '--header-line 2', { headerLine: 2 }, '3'],
    ];
    for (const [content, advice, options, ...values] of files) {
      await assert.rejects(
        read(content),
        (error: Error) => error.message.includes(advice),
        content,
      );
      assert.deepEqual((await read(content, options)).rows.flat(), values, content);
    }
  });

  it('names all doubts at once, also those that show late in a file or a pipe', async () => {
    const contents = [
      ['id,a,price,at,size\n', `1,${LONG},1.5,,\n`, `2,${LONG},,,\n`, '3,,"1,250",1/2/2026,9'],
      [
        `{"id":1,"a":"${LONG}"}\n\n`,
        `{"id":2,"a":"${LONG}"}\n`,
        '{"price":"1,250","at":"1/2/2026","size":9}',
      ],
    ];
    for (const parts of contents)
      for (const content of [parts.join(''), Readable.from(parts.map((part) => Buffer.from(part)))])
        await assert.rejects(
          read(content),
          /not imported:\n.*line 4.*--ignore-column size.*\n.*line 4.*--decimal.*\n.*line 4.*--date-order/,
        );
  });

  it('lets the end of a pipe settle a number at its start', async () => {
    const parts = ['id|price|a\n1|1.250|\n', `2||${LONG}\n`, `3||${LONG}\n`, '4|1.234,5|'];
    const { rows } = await read(Readable.from(parts.map((part) => Buffer.from(part))));
    assert.deepEqual(
      rows.map((row) => row[0]),
      ['1250', null, null, '1234.5'],
    );
  });

  it('needs no option for columns and keys that have no values', async () => {
    assert.deepEqual((await read('id,,size,a,\n1,,,x,\n')).rows, [['x']]);
    assert.deepEqual((await read('{"id":1,"size":null,"a":"x"}')).rows, [['x']]);
    assert.deepEqual((await read('1,9,x,9\n', { columns: 'id,,a,' })).rows, [['x']]);
  });

  it('rejects a misspelt --ignore-column, which would let the column in', async () => {
    for (const content of ['id,price\n1,2\n', '{"id":1,"price":2}']) {
      await assert.rejects(read(content, { ignoreColumn: ['prize'] }), /did you mean "price"/);
      assert.deepEqual((await read(content, { ignoreColumn: ['price'] })).rows, [[]]);
    }
  });

  it('does not choose between two delimiters, or skip a title that could be a row', async () => {
    const space = spaceOf({ key: 'string', a: 'string', price: 'decimal' });
    const files = [
      ['k,x;y\n', 'key,a', /--delimiter ',' or --delimiter ';'/, { delimiter: ',' }, 'x;y'],
      ['Doe, Jo\tUlm\n', 'key,a', /--delimiter tab/, { delimiter: '\t' }, 'Ulm'],
      ['Jo\nkey\nk\n', undefined, /--header-line 2/, { headerLine: 2 }, undefined],
      ['Exported by,Jo\nkey,a\nk,x\n', undefined, /--header-line 2/, { headerLine: 2 }, 'x'],
    ] as const;
    for (const [content, columns, advice, options, value] of files) {
      await assert.rejects(read(content, { columns }, space), advice);
      assert.deepEqual((await read(content, { columns, ...options }, space)).rows[0]?.[0], value);
    }
    assert.deepEqual((await read('Prices,\nkey,a\nk,x\n', {}, space)).rows, [['x']]);
  });

  it('reports each setting with its source', async () => {
    assert.partialDeepStrictEqual((await read('Prices\nid;price;at\n1;1,5;\n')).settings, {
      delimiter: { value: ';', source: 'detected' },
      headerLine: { value: 2, source: 'detected' },
      quoting: { value: 'csv', source: 'default' },
      decimal: { value: 'comma', source: 'detected' },
      timeZone: { value: 'UTC', source: 'default' },
    });
  });

  it('never guesses the order of a date, or the digits of a rounded integer', async () => {
    const dates = 'id,at\n1,01/02/2026\n2,31.01.2026 1:05 PM\n3,2026/1/2\n';
    await assert.rejects(read(dates), /line 2 .* Give --date-order dmy or --date-order mdy/);
    assert.deepEqual((await read('id,at\n3,2026/1/2\n')).rows, [['2026-01-02T00:00:00Z']]);
    assert.deepEqual((await read(dates, { dateOrder: 'dmy' })).rows.slice(0, 2).flat(), [
      '2026-02-01T00:00:00Z',
      '2026-01-31T13:05:00Z',
    ]);
    assert.deepEqual((await read(dates, { dateOrder: 'mdy' })).rows[0], ['2026-01-02T00:00:00Z']);
    assert.match((await read('id,qty\n1,4.00638E+12\n')).rows.join(), /spreadsheet has rounded/);
  });

  it('reads a two-digit year only if the century and the order are given', async () => {
    const dates: readonly (readonly [string, CsvOptions, string])[] = [
      ['03/04/05', {}, '--century'],
      ['03/04/05', { dateOrder: 'dmy' }, '--century'],
      ['03/04/05', { century: '2000' }, '--date-order'],
      ['03/04/05', { century: '2000', dateOrder: 'dmy' }, '2005-04-03T00:00:00Z'],
      ['3/4/05 1:30 PM', { century: '1900', dateOrder: 'mdy' }, '1905-03-04T13:30:00Z'],
      ['03-04-05T06:07', { century: '2000', dateOrder: 'ymd' }, '2003-04-05T06:07:00Z'],
      ['1.1.49', { century: '1950', dateOrder: 'dmy' }, '2049-01-01T00:00:00Z'],
      ['1.1.50', { century: '1950', dateOrder: 'dmy' }, '1950-01-01T00:00:00Z'],
      ['1.1.1850', { century: '2000', dateOrder: 'dmy' }, '1850-01-01T00:00:00Z'],
    ];
    for (const [text, options, expected] of dates) {
      const reading = read(`id,at\n1,${text}\n`, options);
      if (expected.startsWith('--')) await assert.rejects(reading, new RegExp(`Give ${expected}`));
      else assert.equal((await reading).rows.join(), expected);
    }
  });

  it('gives rejected rows the meaning that they had in their file', async () => {
    const files: readonly (readonly [string | Buffer, CsvOptions & { encoding?: string }])[] = [
      ['id\tprice\tqty\n1\t2.400,50\t1\n2\t1.250\tbad\n', {}],
      ['id\tprice\ta\tqty\n1\t1.250\tC:\\temp\tbad\n', { decimal: 'comma', quoting: 'none' }],
      ['id,at,qty\n1,01/02/85,bad\n', { dateOrder: 'dmy', century: '1900' }],
      ['id;price;qty\n1;1.5;1\n2;1.250;bad\n', {}],
      ['id,price,qty\n1,1.5,1\n2,1.250,bad\n', { decimal: 'point' }],
      ['id;price;qty\n2;1,5;1\n3;1,459;bad\n', {}],
      [',id,size,b,a,qty\n0,1,9,y,x,bad\n', { ignoreColumn: ['1', 'size', 'b'] }],
      ['0,1,x,bad\n', { columns: ',id,a,qty' }],
      ['{"id":1,"price":"1.234,5"}\n{"id":2,"price":"1.250","qty":"bad"}\n', {}],
      ['1\t "q" \\t\\\\\t\\N\tbad\n2\t\t\'=x\tbad\n', { columns: 'id,a,b,qty' }],
      ['id\ta\tb\tqty\n1\t"q" r\tC:\\dir\tbad\n', {}],
      [
        'id,a,b,at,qty\n1,NULL,"NULL",01/02/2026,bad\n2,,-1,NULL,bad\n',
        { null: 'NULL', dateOrder: 'dmy' },
      ],
      [
        Buffer.from('Title\nid|a|qty\n1|Zoë|bad\n', 'latin1'),
        { encoding: 'windows-1252', headerLine: 2 },
      ],
    ];
    for (const [content, options] of files) {
      const correct = (text: string): string => text.replaceAll(/bad(?=$|"\}$)/gm, '7');
      const corrected = Buffer.from(correct(Buffer.from(content).toString('latin1')), 'latin1');
      const { rejected } = await read(content, options);
      for (const again of [{}, options]) {
        const { rows } = await read(correct(rejected), again);
        assert.ok(rows.length > 0);
        assert.deepEqual(rows, (await read(corrected, options)).rows.slice(-rows.length), rejected);
      }
    }
  });

  it('reads TSV as databases and spreadsheets write it', async () => {
    const tsv = async (body: string, options?: CsvOptions): Promise<unknown> =>
      (await read(`id\ta\tb\n${body}`, options)).rows;
    assert.deepEqual(await tsv('1\t"Al" Y\tb\n'), [['"Al" Y', 'b']]);
    assert.deepEqual(await tsv('1\t"open\tb\n2\tclose\tc\n'), [
      ['"open', 'b'],
      ['close', 'c'],
    ]);
    assert.deepEqual(await tsv('1\t"Doe, Jo"\tb\n'), [['Doe, Jo', 'b']]);
    assert.deepEqual(await tsv('1\tNULL\t\\N\n'), [['NULL', null]]);
    assert.deepEqual(await tsv('1\t"a"\t\\N\n2\t x\\ty\\n\\\\N\\\' \t\n\\.\n'), [
      ['"a"', null],
      [" x\ty\n\\N' ", ''],
    ]);
    assert.deepEqual(await tsv('1\ta\\\tb\\\nc\r\t\\0\n'), [['a\tb\nc\r', '\0']]);
    assert.deepEqual(await tsv('1\ta\t\\N\r\n', { quoting: 'none', null: '' }), [['a', '\\N']]);
    assert.deepEqual(await tsv('1\tC:\\temp\tC:\\Users\n'), [['C:\\temp', 'C:\\Users']]);
    assert.deepEqual(await tsv('1\t"say ""hi"""\t"a\nb"\n'), [['say "hi"', 'a\nb']]);
    assert.deepEqual((await read('id\ta\r\n1\t\\N\r\n2\tx\r\n')).rows, [[null], ['x']]);
    for (const unclear of ['1\t"Hello"\tb\n', '1\tC:\\temp\tb\n', '1\t\\N\tC:\\Users\n'])
      await assert.rejects(tsv(unclear), /on line 2. Give --quoting/);
    assert.deepEqual(await tsv('1\ta\\tb\tc\n', { quoting: 'backslash' }), [['a\tb', 'c']]);
  });

  it('does not mistake a row for the header, or a header for a row', async () => {
    await assert.rejects(read('1,x\nid,a\n2,y\n'), /line 1 looks like a row. Give --header-line 2/);
    assert.deepEqual((await read('1,x\nid,a\n2,y\n', { headerLine: 2 })).rows, [['y']]);
    assert.deepEqual((await read('ID,A\n1,x\n', { columns: 'id,a' })).rows, [['x']]);
    assert.deepEqual((await read('nr,text\n1,x\n', { columns: 'id,a', headerLine: 1 })).rows, [
      ['x'],
    ]);
    assert.deepEqual((await read('id,a\n1,x\nid,a\n')).rows, [['x'], 'the row repeats the header']);
  });

  it('yields no row of a file or a pipe whose last bytes are invalid', async () => {
    const rows = `1,${'x'.repeat(1000)}\n`.repeat(400);
    const bytes = Buffer.from(`id,a\n${rows}2,Zoë\n`, 'latin1');
    for (const content of [bytes, Readable.from([bytes.subarray(0, -9), bytes.subarray(-9)])])
      await assert.rejects(read(content), /is not valid UTF-8: .* Nothing was imported/);
  });

  it('reads UTF-16 without a byte order mark only if --encoding names it', async () => {
    const bytes = Buffer.from('1,Zoe\n', 'utf16le');
    const columns = 'id,a';
    await assert.rejects(read(bytes, { columns }), /without a byte order mark .* utf-16le/);
    assert.deepEqual((await read(bytes, { columns, encoding: 'utf-16le' })).rows, [['Zoe']]);
    await assert.rejects(read(bytes, { encoding: 'wide' }), /--encoding wide is unknown/);
  });

  it('does not read UTF-8 in another encoding', async () => {
    await assert.rejects(read('id,a\n1,Zoë\n', { encoding: 'latin1' }), /Give --encoding utf-8/);
  });

  const piece = fc.constantFrom(
    'a',
    ' ',
    '"',
    "'",
    '\\',
    'N',
    't',
    '\t',
    '\n',
    '\r',
    ',',
    ';',
    '|',
    '=',
    '1',
    '😀',
    'NULL',
  );
  const text = fc.string({ unit: piece, maxLength: 5 });

  it('splits like csv-parse, wherever the chunks end', async () => {
    const table = fc.array(fc.array(text, { minLength: 1, maxLength: 3 }), { maxLength: 4 });
    const property = fc.property(
      table,
      fc.constantFrom(',', '\t', '😀'),
      fc.integer({ min: 1, max: 9 }),
      (cells, delimiter, step) => {
        for (const quoting of ['csv', 'backslash'] as const) {
          const dialect = { delimiter, quoting };
          const written = cells.map((row) => lineOf(row, dialect)).join('');
          const [splitter, signs] = [new RecordSplitter(dialect), Array.from(written)];
          const records: CsvRecord[] = [];
          for (let at = 0; at < signs.length; at += step)
            splitter.push(signs.slice(at, at + step).join(''), false, records);
          splitter.push('', true, records);
          assert.deepEqual(
            records.map((record) => record.cells),
            cells,
          );
          if (quoting === 'csv')
            assert.deepEqual(parse(written, { delimiter, relax_column_count: true }), cells);
        }
      },
    );
    await fc.assert(property, { seed: 39, numRuns: 500 });
  });

  it('reads back what an export writes, with any delimiter and no options', async () => {
    const space = spaceOf({
      id: 'unsigned',
      a: 'string',
      free: 'any',
      price: 'decimal',
      ratio: 'double',
      at: 'datetime',
      bucket_id: 'unsigned',
    });
    const row = fc.tuple(
      fc.nat(),
      fc.option(text),
      fc.option(fc.oneof(text, fc.integer(), fc.array(text))),
      fc.option(
        fc
          .tuple(fc.bigInt(-9999n, 9999n), fc.integer({ min: -2, max: 4 }))
          .map((parts) => Decimal.of(...parts)!),
      ),
      fc.option(fc.double({ noNaN: true, noInteger: true })),
      fc.option(
        fc
          .tuple(fc.integer(), fc.nat(999_999_999))
          .map((parts) => DateTime.of(...parts, { tzoffset: 60 })!),
      ),
      fc.nat(),
    );
    const property = fc.property(
      fc.array(row, { maxLength: 3 }),
      fc.constantFrom(',', ';', '\t', '|'),
      async (tuples, delimiter) => {
        const writer = csvWriter(space, delimiter, false);
        const rows = tuples.map((tuple) => encode(tuple));
        const again = await read(writer.header + writer.lines(rows).toString(), {}, space);
        assert.deepEqual(
          again.tuples.map((tuple) => encode(tuple)),
          rows,
        );
        assert.deepEqual(writer.warnings(), []);
      },
    );
    await fc.assert(property, { seed: 39, numRuns: 200 });
  });

  it('fails at a row that it would change, unless it may be lossy', () => {
    const space = spaceOf({ id: 'unsigned', weight: 'number' });
    for (const [tuple, what] of [
      [[2, 1, 'more'], /the fields beyond the space's format in row 2\./],
      [[2, Decimal.parse('1.10')!], /the exact value of "weight" in row 2\./],
    ] as const) {
      const rows = [encode([1, 1]), encode(tuple)];
      assert.throws(() => csvWriter(space, ',', false).lines(rows), what);
      const lossy = csvWriter(space, ',', false, true);
      assert.match(lossy.lines(rows).toString(), /^1,1\r?\n2,1(\.10)?\r?\n$/);
      assert.equal(lossy.warnings().length, 1);
    }
  });
});
