import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runInThisContext } from 'node:vm';
import { compareFunctions } from '../compare-functions.ts';
import { conflictOf, describeFunction, type FunctionDescription } from '../describe-function.ts';
import { isSameCode, originOf } from '../part-origins.ts';
import { readRun } from './read-run.ts';
import { roughTokens } from './rough-tokens.ts';

const compile = (source: string): object => runInThisContext(`(${source})`) as object;
const codeOf = (source: string) =>
  ({ kind: 'queryAll', run: compile(source), merge: compile(source) }) as const;
const described = (source: string): FunctionDescription => describeFunction(codeOf(source));

describe('the fingerprint of a callback', () => {
  for (const [one, other] of [
    ['(p) => `https://host/` + p.name', '(p) => `https://host/` + p.slug'],
    ['(p) => `/*` + p.a + `*/`', '(p) => `/*` + p.b + `*/`'],
    ['(p) => p.split(/\\//)[0]', '(p) => p.split(/\\//)[1]'],
    ['(p) => p.join(`;`)', '(p) => p.join(` `)'],
    ['{ f(p) { return `//` + super.a; } }.f', '{ f(p) { return `//` + super.b; } }.f'],
  ] as const)
    it(`differs between ${one} and ${other}`, () => {
      assert.equal(conflictOf(described(one), described(other)), 'merge');
      assert.equal(compareFunctions(described(one), described(other)).verdict, 'waits');
      assert.ok(!isSameCode(originOf(codeOf(one), []), originOf(codeOf(other), [])));
      const [first, second] = [one, other].map((by) =>
        describeFunction({ kind: 'query', run: compile, by: compile(by) }),
      );
      assert.equal(compareFunctions(first, second).verdict, 'waits');
    });

  it('ignores formatting', () => {
    const one = described("{ f(p) { return [`//`, 'a', p]; } }.f");
    const other = described('{ f(p) {\n return [`//`, // Why.\n "a", p,]\n } }.f');
    assert.equal(compareFunctions(one, other).verdict, 'unchanged');
  });

  it('accepts a function without source', () => {
    assert.deepEqual(described('((p) => ({ p })).bind(null)').keys, []);
  });

  it('agrees with the description of the same code by 0.4.0', () => {
    const source = "(p) => [`it's`, 'a', /* b */ 1.5, `https://host/` + p.name,\n];";
    assert.equal(
      roughTokens(source).join(' '),
      '( p ) = > [ ` it "s`, " a \' , 1 . 5 , ` https : ]',
    );
    const own = described(source.slice(0, -1));
    const { kind, input } = own;
    const older = {
      kind,
      input,
      output: null,
      version: null,
      by: null,
      merge: '39be34c138c2',
      keys: [],
    };
    assert.equal(own.merge, older.merge);
    assert.equal(conflictOf(own, older), undefined);
    assert.equal(compareFunctions(older, own).verdict, 'unchanged');
    assert.ok(
      isSameCode(
        { run: older.merge, words: '', spaces: {} },
        originOf(codeOf(source.slice(0, -1)), []),
      ),
    );
  });
});

describe('the source of "run"', () => {
  it('has the keys of its objects, but not those of patterns or of the arguments of "tx"', () => {
    const run = compile(`(tx, { x, y: z }) => {
      tx(s).insert({ w: 1 });
      out.e = 1;
      return { a, 'b': 1, ['c']: 1, get d() {}, [x]: 1 };
    }`);
    assert.deepEqual(readRun(run).keys, ['a', 'b', 'c', 'd', 'e']);
  });

  for (const [body, path, isRow] of [
    ['const r = tx(s).get(1); return r ? { ...r, n } : null', [], true],
    ['const t = tx(s); return { all: t.page().rows.map((r) => ({ ...r })) }', ['all', 3], true],
    ['return [structuredClone(tx(s).get(1))]', [0], true],
    ['return { ...view(tx(s).get(1)) }', [], false],
    ['return { ...tx(s).get(1).copy }', [], false],
    ['return { ...tx(s).get(1), ...input }', [], false],
    ['return { a: { ...tx(s).get(1) }, b: input }', ['b'], false],
    ['return { ...(tx(s).get(1) ?? input) }', [], false],
    ['let r = tx(s).get(1); r = view(r); return { ...r }', [], false],
    ['const all = tx(s).select(); all.push(input); return [...all]', [0], false],
    ['const r = tx(s).get(1); return input.map((r) => ({ ...r }))', [0], false],
    ['const r = { ...r }; return r', [], false],
  ] as const)
    it(`${isRow ? 'proves' : 'does not prove'} a row in: ${body}`, () => {
      assert.equal(readRun(compile(`(tx, input) => { ${body} }`)).returnsRowAt(path), isRow);
    });

  const listsFields = (body: string): boolean =>
    readRun(compile(`(tx, input) => { const row = tx(s).get(1), rows = tx(s).select(); ${body} }`))
      .listsFields;

  for (const body of [
    'for (const k in row) out.push(k)',
    'for (const k in row ?? {}) out.push(k)',
    'for (const each of tx(s).pairs()) for (const k in each) out.push(k)',
    'return Object.getOwnPropertyNames(rows[0])',
    'return Reflect.ownKeys(rows.at(-1))',
    'return Object.keys(Object.getOwnPropertyDescriptors(row))',
    'return String(new URLSearchParams(row))',
    'return util.inspect(row)',
    'return JSON.stringify({ data: { rows } })',
    'return JSON.stringify(tx(s).page())',
    'return rows.map(Object.keys)',
    'return rows.flatMap((each) => Object.entries(each))',
    'rows.forEach(function (each) { out.push(...Object.keys(each)) })',
    'return rows.reduce((all, each) => [...all, ...Object.keys(each)], [])',
    'return Array.from(rows, (each) => Object.keys(each))',
    'const { rows: [first] } = tx(s).page(); return Object.keys(first)',
    'const { secret, ...rest } = row; return Object.keys(rest)',
    'let found; if (input) found = rows.find(Boolean); return Object.keys({ ...found, ...input })',
    'const all = []; all.push(row); return Object.keys(all[0])',
    'const byId = new Map(); byId.set(1, row); return Object.keys(byId.get(1))',
    'const names = (of) => Object.keys(of); return names(row)',
    'function load(n) { return n ? load(n - 1) : row } return Object.keys(load(3))',
    'return Object.keys(Object.assign({}, row))',
    'for (const [at, each] of rows.entries()) for (const k in each) out.push(k)',
    'for (const [id, each] of new Map(rows.map((r) => [r.id, r]))) for (const k in each) out.push(k)',
    'return Object.keys(Object.fromEntries(rows.map((r) => [r.id, r]))[input])',
    'return JSON.stringify(Object.groupBy(rows, (r) => r.id))',
    'return Object.keys([rows].flat()[0])',
    'return Object.keys(tx(s).pairs().next().value)',
    'return util.format("%j", row)',
  ])
    it(`lists the fields of a row in: ${body}`, () => assert.ok(listsFields(body)));

  for (const body of [
    'for (const k in input) out.push(k); return row',
    'for (const k in row.settings) out.push(k)',
    'for (const at in rows) out.push(rows[at].id)',
    'for (const [at, each] of rows.entries()) out.push(each.id)',
    'return Object.values(row)',
    'return [format(row), money.format(row), rows.map(format)]',
    'return Object.keys({ row })',
    'return JSON.stringify(rows.map(({ id }) => id))',
    'return JSON.stringify(row && row[input.field])',
    'return JSON.stringify(tx(s).page().next)',
    'return tx(log).insert({ text: JSON.stringify(row) })',
    'let nested = row; while (input) nested = { a: [nested] }; return Object.keys(input)',
  ])
    it(`lists no fields of a row in: ${body}`, () => assert.ok(!listsFields(body)));
});
