import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { failureOf, lastWords } from './last-words.ts';

describe('failureOf', () => {
  const startedAt = '2026-01-01T10:00:00Z';
  const startedMs = Date.parse(startedAt);
  const running = { running: { startedAt } };
  const ended = (exitCode: number, state: object, ready = false): object => ({
    status: { containerStatuses: [{ ready, state, lastState: { terminated: { exitCode } } }] },
  });

  it('detects a process that exited with an error, and one that was just restarted', () => {
    assert.equal(failureOf(ended(1, { waiting: {} }), startedMs), 'ended');
    assert.equal(failureOf(ended(1, running), startedMs + 2000), 'tried-again');
    assert.equal(failureOf(ended(1, running), startedMs + 20_000), undefined);
    assert.equal(failureOf(ended(1, running, true), startedMs), undefined);
    assert.equal(failureOf(ended(0, { waiting: {} }), startedMs), undefined);
  });
});

describe('lastWords', () => {
  const logs: readonly (readonly [string, string | undefined])[] = [
    [
      'file:///shop/main.ts:3\n      throw new TypeError(`x`);\n      ^\n\nTypeError: x is y\n    at main.ts:3\n',
      '/shop/main.ts:3: TypeError: x is y',
    ],
    [
      "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'a'\n    at b {\n  code: 'c'\n}\n",
      "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'a'",
    ],
    ['{"level":"info","msg":"Error: no"}\n', undefined],
    [
      '{"error":{"type":"Error","message":"no"},"msg":"unhandled rejection"}\nfile:///a.ts:3\nError: no\n',
      '/a.ts:3: Error: no (unhandled rejection)',
    ],
    ['{"error":"text","msg":"uncaught exception"}\ntext\n', '"text" (uncaught exception)'],
    ['', undefined],
  ];
  for (const [log, wanted] of logs)
    it(`are ${String(wanted)}`, () => assert.equal(lastWords(log), wanted));

  it('are the rejection of an option, but no other plain line', () => {
    const rejection = 'option "ack_polling" must be true or false, not "no"';
    const log = `loading\n${rejection}\n{"level":"info","msg":"the instance has ended"}\n`;
    assert.equal(lastWords(log, 2), rejection);
    assert.equal(lastWords(log, 137), undefined);
  });
});
