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
} from '@tonearm/runtime/wire';
import { parse } from 'csv-parse/sync';
import fc from 'fast-check';
import { RowFault, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import { Notes } from '../notes.ts';
import { type CsvOptions, detectLayout } from './csv-layout.ts';
import { type CsvRecord, lineOf, RecordSplitter } from './csv-records.ts';
import { readCsv } from './csv-rows.ts';
import { csvWriter } from './csv-text.ts';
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

class QuietNotes extends Notes {
  override warn(text: string): void {
    this.warnings.push(text);
  }
}

/**
 * Parses `content` as CSV. Each entry of the returned `rows` is either a row's values without its `id`, or the reason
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
  const notes = new QuietNotes();
  await using input = await TextInput.open(file, options.encoding, notes);
  const layout = await detectLayout(input, space, options, notes);
  const source = readCsv(input, space, layout, notes);
  const shown = layout.header.columns.filter((at) => at !== undefined).filter((at) => at !== 0);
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
        shown.map((at) => (plainValue(tuple[at] ?? null) as Decimal | null)?.toString() ?? null),
      );
    } catch (error) {
      if (!(error instanceof RowFault)) throw error;
      rows.push(/--[a-z-]+/.exec(error.message)?.[0] ?? error.message);
      rejected += row.rejected(error.message);
    }
  }
  return { rows, tuples, rejected, settings: layout.settings, warnings: notes.warnings };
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

const STRICT = { strict: true };

describe('reading CSV', () => {
  after(() => rmSync(folder, { recursive: true }));

  it('reads 1,459 only where the file proves its meaning', async () => {
    assert.deepEqual(await prices(['1,459', '1.5'], STRICT), ['--decimal', '1.5']);
    assert.deepEqual(await prices(['1.459', '1,5'], STRICT), ['--decimal', '1.5']);
    assert.deepEqual(await prices(['1,459', '1,5']), ['1.459', '1.5']);
    assert.deepEqual(await prices(['1,459', '2,000.5']), ['1459', '2000.5']);
    assert.deepEqual(await prices(['1.459', '2.000.000']), ['1459', '2000000']);
    assert.deepEqual(await prices(['1,459', '2,000.5', '1,5']), [
      '--decimal',
      '2000.5',
      '--decimal',
    ]);
    assert.deepEqual(await prices(['1.459'], STRICT, '\t'), ['--decimal']);
    assert.deepEqual(await prices(['1.459'], {}, ','), ['1.459']);
    assert.deepEqual(await prices(['1,459', '1.5'], { decimal: 'comma' }), ['1.459', '--decimal']);
    assert.deepEqual((await read('id,qty\n1,2.000\n2,2.0\n', STRICT)).rows, ['--decimal', ['2']]);
  });

  it('looks for evidence in the whole file', async () => {
    const cells = ['1,459', '2,000.5', ...Array.from({ length: 50_000 }, () => '1000'), '1,5'];
    assert.equal((await prices(cells))[0], '--decimal');
  });

  it('takes the usual reading, with one warning that names the option', async () => {
    const files: readonly (readonly [string, 'decimal' | 'quoting', ...string[]])[] = [
      ['id\tprice\n1\t1.250\n2\t12.375\n', 'decimal', '1.250', '12.375'],
      ['id,price\n1,4.50\n2,"1,200"\n', 'decimal', '4.50', '1200'],
      ['id,qty\n1,"1,200"\n2,7\n', 'decimal', '1200', '7'],
      ['id;price\n1;1.200\n2;4,50\n', 'decimal', '1200', '4.50'],
      ['id;price\n1;1,459\n', 'decimal', '1.459'],
      ['id,qty\n1,2.000\n2,15.000\n', 'decimal', '2', '15'],
      ['id\ta\n1\tC:\\temp\n2\tD:\\new\n', 'quoting', 'C:\\temp', 'D:\\new'],
      ['id\ta\n1\t"Hello"\n2\tC:\\temp\n', 'quoting', 'Hello', 'C:\\temp'],
      ['id\ta\n1\t"a, b"\n2\t5" disk\n', 'quoting', 'a, b', '5" disk'],
      ['id\ta\n1\t"a\nb\tc"\n2\t"d""e"\n', 'quoting', 'a\nb\tc', 'd"e'],
    ];
    for (const [content, option, ...values] of files) {
      const { rows, warnings, settings } = await read(content);
      assert.deepEqual(rows.flat(), values, content);
      assert.equal(warnings.length, 1, content);
      const { value, source } = settings[option]!;
      assert.equal(source, 'assumed');
      assert.match(warnings.join(), new RegExp(`on line \\d.*--${option} ${value}`));
      const confirmed = await read(content, { [option]: value, ...STRICT });
      assert.deepEqual([confirmed.rows, confirmed.warnings], [rows, []]);
      if (option === 'quoting') await assert.rejects(read(content, STRICT), /Give --quoting/);
      else assert.ok((await read(content, STRICT)).rows.includes('--decimal'), content);
    }
  });

  it('assumes nothing that the file contradicts, also for its rejected rows', async () => {
    const files = [
      ['id\tprice\n1\t1.250\n2\t4.5\n3\t4,5\n', /both "4.5" on line 3 and "4,5" on line 4/],
      ['id\tprice\tqty\n1\t1.250\t1\n2\t3\t1.500\n', /integer "1.500" on line 3/],
      ['id\tqty\n1\t2.000\n2\t500\n', /integer "2.000" on line 2/],
      ['id,qty,price\n1,2.000,4.5\n2,1.500,1\n', /integer "1.500" on line 3/],
      ['id;price\n1;1.250\n', /semicolons suggest a decimal comma/],
    ] as const;
    for (const [content, reason] of files) {
      const { rows, warnings, rejected } = await read(content);
      assert.equal(rows[0], '--decimal', content);
      assert.match(warnings.join(), reason);
      assert.equal((await read(rejected)).rows[0], '--decimal', rejected);
    }
    for (const cell of ['C:\\Users', '"a""b"'])
      await assert.rejects(read(`id\ta\n1\t\\N\n2\t${cell}\n`), /has both .* Give --quoting/);
  });

  it('reads a pipe to its end before it settles an ambiguous number', async () => {
    const longerThanSample = `0||${'ë'.repeat(300_000)}\n`;
    const endings = [
      ['7', ['1.250', '7']],
      ['4,5', ['1250', '4.5']],
      ['4,5|\n3|4.5', ['--decimal', '--decimal', '4.5']],
    ] as const;
    for (const start of ['', longerThanSample])
      for (const [last, values] of endings) {
        const parts = ['id|price|a\n', start, '1|1.250|\n', longerThanSample, `2|${last}|`];
        const pipe = Readable.from(parts.map((part) => Buffer.from(part)));
        const { rows, warnings } = await read(pipe);
        assert.deepEqual(
          rows.flat().filter((cell) => cell !== null && cell.length < 10),
          values,
        );
        assert.deepEqual(rows, (await read(parts.join(''))).rows);
        assert.equal(warnings.length, 1);
      }
  });

  it('chooses between two delimiters, and skips a title that fits text fields', async () => {
    const space = spaceOf({ key: 'string', a: 'string', price: 'decimal' });
    const files = [
      ['k,x;y\n', 'key,a', 'x;y', /--delimiter/],
      ['Doe, Jo\tUlm\n', 'key,a', 'Ulm', /--delimiter/],
      ['Doe, Jo;7\n', 'key,price', '7', /--delimiter/],
      ['Tea;4,50\n', 'key,price', '4.50', /--delimiter/],
      ['Exported by,Jo\nkey,a\nk,x\n', undefined, 'x', /--header-line 2/],
    ] as const;
    for (const [content, columns, value, option] of files) {
      const { rows, warnings } = await read(content, { columns }, space);
      assert.deepEqual(rows, [[value]]);
      assert.match(warnings.join(), option);
      await assert.rejects(read(content, { columns, ...STRICT }, space), option);
    }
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
    assert.deepEqual((await read(dates)).rows, [
      '--date-order',
      '--date-order',
      ['2026-01-02T00:00:00Z'],
    ]);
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
    for (const [text, options, expected] of dates)
      assert.equal((await read(`id,at\n1,${text}\n`, options)).rows.join(), expected);
  });

  it('gives rejected rows the meaning that they had in their file', async () => {
    const files: readonly (readonly [string | Buffer, CsvOptions & { encoding?: string }])[] = [
      ['id\tprice\tqty\n1\t2.400,50\t1\n2\t1.250\tbad\n', {}],
      ['id\tprice\ta\tqty\n1\t1.250\tC:\\temp\tbad\n', {}],
      ['id,at,qty\n1,01/02/85,bad\n', { dateOrder: 'dmy', century: '1900' }],
      ['id;price;qty\n1;1.5;1\n2;1.250;bad\n', {}],
      ['id,price,qty\n1,1.5,1\n1,"1,5",1\n2,1.250,bad\n', {}],
      ['id;price;qty\n1;1.5;1\n2;1,5;bad\n3;1,459;bad\n', {}],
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
      const correct = (text: string): string => text.replaceAll(/bad$/gm, '7');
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
    assert.deepEqual(await tsv('1\t"open\tb\n2\tclose"\tc\n'), [
      ['"open', 'b'],
      ['close"', 'c'],
    ]);
    assert.deepEqual(await tsv('1\t"a"\t\\N\n2\t x\\ty\\n\\\\N\\\' \t\n\\.\n'), [
      ['"a"', null],
      [" x\ty\n\\N' ", ''],
    ]);
    assert.deepEqual(await tsv('1\ta\\\tb\\\nc\r\t\\0\n'), [['a\tb\nc\r', '\0']]);
    assert.deepEqual(await tsv('1\ta\t\\N\r\n', { quoting: 'none' }), [['a', '\\N']]);
    assert.deepEqual(await tsv('1\tC:\\temp\tC:\\Users\n'), [['C:\\temp', 'C:\\Users']]);
    assert.deepEqual(await tsv('1\t"say ""hi"""\t"a\nb"\n'), [['say "hi"', 'a\nb']]);
    assert.deepEqual((await read('id\ta\r\n1\t\\N\r\n2\tx\r\n')).rows, [[null], ['x']]);
    for (const unclear of ['1\t"Hello"\tb\n', '1\tC:\\temp\tb\n', '1\t\\N\tC:\\Users\n'])
      await assert.rejects(tsv(unclear, STRICT), /on line 2. Give --quoting/);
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
    await assert.rejects(
      read('1,x;y\n', { columns: 'id,a', ...STRICT }),
      /"," or ";": give --delimiter/,
    );
  });

  it('warns about what it ignores or may misread, and continues', async () => {
    const { rows, warnings } = await read('id,,prise,a\n1,x,2,NULL\n');
    assert.deepEqual(rows, [['NULL']]);
    assert.match(
      warnings.join('\n'),
      /did you mean "price".*\ncolumn 2 is ignored.*\n.*--null 'NULL'/,
    );
    assert.match(
      (await read('id,a\n1,Zoë\n', { encoding: 'latin1' })).warnings.join(),
      /looks like UTF-8/,
    );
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

  it('splits like csv-parse, wherever the chunks end', () => {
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
    fc.assert(property, { seed: 39, numRuns: 500 });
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
    const property = fc.asyncProperty(
      fc.array(row, { maxLength: 3 }),
      fc.constantFrom(',', ';', '\t', '|'),
      async (tuples, delimiter) => {
        const writer = csvWriter(space, delimiter, false);
        const rows = tuples.map((tuple) => encode(tuple));
        const again = await read(writer.header + writer.lines(rows), {}, space);
        assert.deepEqual(
          again.tuples.map((tuple) => encode(tuple)),
          rows,
        );
        assert.deepEqual([...again.warnings, ...writer.warnings()], []);
      },
    );
    await fc.assert(property, { seed: 39, numRuns: 200 });
  });
});
