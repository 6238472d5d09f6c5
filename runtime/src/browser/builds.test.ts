import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { Builds } from './builds.ts';

it('a page that is still old after its reload is told again only minutes later', async (test) => {
  const stored = new Map<string, string>();
  const value = { getItem: stored.get.bind(stored), setItem: stored.set.bind(stored) };
  const original = Object.getOwnPropertyDescriptor(globalThis, 'sessionStorage');
  Object.defineProperty(globalThis, 'sessionStorage', { value, configurable: true });
  test.after(() => {
    if (original === undefined) Reflect.deleteProperty(globalThis, 'sessionStorage');
    else Object.defineProperty(globalThis, 'sessionStorage', original);
  });
  test.mock.method(performance, 'now', () => 100);
  const now = test.mock.method(Date, 'now');
  const told: number[] = [];
  for (const second of [1000, 1001, 1200, 1400]) {
    now.mock.mockImplementation(() => 1000 * second);
    new Builds({ build: 'a', onOutdated: () => told.push(second) }, async () => 'b').saw('b');
    await turn();
  }
  assert.deepEqual(told, [1000, 1400]);
});
