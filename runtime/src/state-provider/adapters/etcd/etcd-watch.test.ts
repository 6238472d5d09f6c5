import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import { watchEtcd } from './etcd-watch.ts';

it('keeps a watch through a stall of this process, and loses it if the server stays silent', async (t) => {
  const stream = Object.assign(new EventEmitter(), { write: () => true, cancel: () => undefined });
  const client = { watchClient: { watch: async () => stream } } as unknown as Etcd3;
  // However long a stall is, only the timer that was already set can fire before the sockets are read again.
  const timers = t.mock.method(globalThis, 'setTimeout', () => undefined);
  const fire = (): void => (timers.mock.calls.at(-1)?.arguments[0] as () => void)();
  const { signal } = new AbortController();
  let outcome = 'open';
  const listener = { onOpen: () => undefined, onChanges: () => undefined };
  const range = { key: Buffer.from('a'), rangeEnd: Buffer.from('b'), fromRevision: 1 };
  const watch = { ...range, listener, relative: String, idleMs: 5000, signal, givenUp: signal };
  watchEtcd(client, watch).catch((error: unknown) => {
    outcome = String(error);
  });
  await nextTurn();
  fire();
  stream.emit('data', { header: { revision: '1' }, created: true, events: [] });
  await nextTurn();
  assert.equal(outcome, 'open');
  for (let timer = 0; timer < 5; timer++) fire();
  await nextTurn();
  assert.match(outcome, /the server stopped responding/);
});
