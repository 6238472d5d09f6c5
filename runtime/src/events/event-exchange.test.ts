import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { Timeline } from './core/timeline.ts';
import { EventExchange } from './event-exchange.ts';

it('pushes an event to a large cluster one group of peers after another', async () => {
  const clock = new SimulatedClock();
  const addresses = Array.from({ length: 40 }, (_, index) => `peer-${index}:1`);
  const called: string[] = [];
  const peers = { call: async (address: string) => void called.push(address) };
  const options = { clock, random: new SeededRandom(1), peers, addresses: () => addresses };
  const exchange = new EventExchange(options, new Timeline(), () => undefined);
  const stop = new AbortController();
  const ended = exchange.pushLoop(stop.signal).catch(() => undefined);
  const texts = { id: 'a', time: '', kind: 'test', actor: '', instance: '', message: '' };
  exchange.send({ ...texts, level: 'info', details: {} });
  await clock.advance(500);
  assert.equal(called.length, 16);
  await clock.advance(2000);
  assert.deepEqual(called, addresses);
  stop.abort();
  await ended;
});
