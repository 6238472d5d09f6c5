import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compileStatement } from './compile-statement.ts';
import { JavaScriptSession } from './javascript-session.ts';

/** The text of the last statement's result. */
async function run(...inputs: readonly string[]): Promise<string> {
  const session = new JavaScriptSession(() => ({ crud: { insert: 1, select: 2 } }));
  let text = '';
  for (const input of inputs) {
    const statement = compileStatement(input);
    text =
      statement.kind === 'compiled' ? (await session.run(statement, false)).text : statement.kind;
  }
  return text;
}

describe('a console session', () => {
  const cases: readonly (readonly [readonly string[], string])[] = [
    [['const { a, b: [c] } = await { a: 1, b: [2] }, d = 3', 'let a = 5', 'a + c + d'], '10'],
    [['function f(n) { return n ? n * f(n - 1) : 1 }', 'class A { x = f(3) }', 'new A().x'], '6'],
    [['let unset', 'unset'], ''],
    [['{ a: 1 }'], '{ a: 1 }'],
    [['2 * 21', '_ + 1'], '43'],
    [['crud.missing?.().deeper'], ''],
    [['(await import("node:path")).basename("a/b")'], "'b'"],
    [['[1, 2].map(async () => { throw new Error("unseen") }).length'], '2'],
    [['new Promise((_, reject) => reject(new Error("unseen"))); new Map([[1, 2]]).size'], '1'],
    [['await Promise.reject(new RangeError("seen"))'], 'RangeError: seen'],
    [['if (true) {'], 'incomplete'],
    [['{ a: 1, b: 2,'], 'incomplete'],
    [['`text'], 'incomplete'],
    [['1 +* 2'], 'error'],
  ];
  for (const [inputs, text] of cases)
    it(`evaluates ${inputs.join('; ')}`, async () => assert.equal(await run(...inputs), text));

  it('keeps its variables to itself', async () => {
    await run('const own = 1', 'assigned = 2');
    assert.equal(await run('[typeof own, typeof assigned].join()'), "'undefined,undefined'");
  });

  it('completes members', () => {
    const session = new JavaScriptSession(() => ({ crud: { insert: 1, select: 2 } }));
    assert.deepEqual(session.complete('crud.ins'), ['crud.insert']);
  });
});
