import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { NewEvent } from '../../events/events.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { AuditLog } from './audit-log.ts';
import type { AuditedCall } from './core/audited-call.ts';

function started(ensureSecret?: () => Promise<void>) {
  const clock = new SimulatedClock();
  const events: NewEvent[] = [];
  const hasSecret = ensureSecret === undefined;
  const hash = (_purpose: string, key: unknown) => (hasSecret ? `#${String(key)}` : undefined);
  const log = new AuditLog({
    clock,
    logger: silentLogger,
    record: (event) => void events.push(event),
    digests: { hasSecret, of: hash, ofText: hash, ensureSecret: async () => ensureSecret?.() },
    mayCommit: () => true,
    hashesKeys: true,
  });
  const stop = new AbortController();
  log.run(stop.signal).catch(() => undefined);
  return {
    clock,
    events,
    log,
    calls: () => events.reduce((sum, { details }) => sum + Number(details?.['count'] ?? 1), 0),
    [Symbol.dispose]: () => stop.abort(),
  };
}

const call = (more: Partial<AuditedCall> = {}): AuditedCall => ({
  caller: { name: 'token:busy', role: 'editor', via: 'token' },
  ...{ kind: 'admin.action', action: 'POST /crud/update', operation: 'crud.update', via: 'rest' },
  ...{ outcome: 'ok', details: { space: 'wallet' }, isOfRows: true },
  ...more,
});

const listing = (more: Partial<AuditedCall> = {}): AuditedCall =>
  call({
    ...{ kind: 'admin.read', action: 'GET /admin/jobs/mail', operation: 'listJobs' },
    ...{ details: { state: 'dead' }, query: '' },
    ...more,
  });

describe('AuditLog', () => {
  it('records the first calls at once with their hashes, and the rest of a burst soon after it', async () => {
    using run = started();
    for (let at = 0; at < 1000; at++) run.log.record(call({ key: () => [at] }));
    assert.equal(run.events.length, 20);
    assert.equal(run.events[19]?.details?.['keyHash'], '#19');
    await run.clock.advance(5100);
    assert.equal(run.events.at(-1)?.message, 'POST /crud/update on wallet (980 more calls)');
    assert.equal(run.events.at(-1)?.details?.['keyHash'], undefined);
  });

  it('gives a caller who stays busy one entry a minute, and single ones again after a pause', async () => {
    using run = started();
    for (let second = 0; second < 600; second++) {
      for (let at = 0; at < 10; at++) run.log.record(call());
      await run.clock.advance(1000);
    }
    await run.clock.advance(130_000);
    assert.deepEqual([run.events.length, run.calls()], [30, 6000]);
    run.log.record(call());
    assert.equal(run.events.length, 31);
  });

  for (const everyMs of [2000, 5000, 20_000])
    it(`records a read that is polled every ${everyMs} ms once, and counts the rest`, async () => {
      using run = started();
      for (let ms = 0; ms < 3_600_000; ms += everyMs) {
        run.log.record(listing());
        await run.clock.advance(everyMs);
      }
      await run.clock.advance(35_000);
      assert.deepEqual([run.events.length, run.calls()], [7, 3_600_000 / everyMs]);
      await run.clock.advance(120_000);
      run.log.record(listing());
      assert.equal(run.events[7]?.message, 'GET /admin/jobs/mail');
    });

  it('records at once a read that differs from the polled one', () => {
    using run = started();
    for (let at = 0; at < 100; at++) run.log.record(listing());
    const others: Partial<AuditedCall>[] = [
      { query: 'second page' },
      { details: { state: 'ready' } },
      { outcome: 'FORBIDDEN' },
      { caller: { name: 'eve', role: 'viewer', via: 'session' } },
    ];
    for (const other of others) run.log.record(listing(other));
    assert.equal(run.events.length, 5);
    run.log.flush();
    assert.equal(run.events[5]?.message, 'GET /admin/jobs/mail (99 more calls)');
  });

  it('bounds the entries of a caller who reads many pages twice', () => {
    using run = started();
    for (let at = 0; at < 5000; at++) run.log.record(listing({ query: `${at >> 1}` }));
    run.log.flush();
    assert.deepEqual([run.events.length, run.calls()], [41, 5000]);
  });

  it('bounds the entries of a caller who varies names and outcomes, and still records a real change', () => {
    using run = started();
    for (let at = 0; at < 5000; at++)
      run.log.record(call({ details: { space: `s${at}` }, outcome: `CODE_${at % 50}` }));
    run.log.record(call());
    assert.equal(run.events.at(-1)?.message, 'POST /crud/update on wallet');
    for (let at = 0; at < 5000; at++) run.log.record(call({ details: { space: `s${at}` } }));
    run.log.flush();
    assert.ok(run.events.length < 600);
    assert.equal(run.calls(), 10_001);
  });

  it('keeps the counts exact when too many callers end the window early', () => {
    using run = started();
    for (let at = 0; at < 30; at++) run.log.record(call());
    for (let at = 0; at < 10_000; at++)
      run.log.record(call({ caller: { name: `u${at}`, role: 'viewer', via: 'session' } }));
    assert.equal(run.calls(), 10_030);
  });

  it('never summarizes admin actions that differ', () => {
    using run = started();
    for (let at = 0; at < 600; at++) run.log.record(call({ isOfRows: false, key: () => `${at}` }));
    assert.equal(run.events.length, 600);
  });

  it('records a call without its hash if the secret cannot be created, or takes too long', async () => {
    for (const create of [
      () => Promise.reject(new Error('down')),
      () => new Promise<void>(() => {}),
    ]) {
      using run = started(create);
      run.log.record(call({ key: () => [1] }));
      await run.clock.advance(11_000);
      assert.deepEqual([run.calls(), run.events[0]?.details?.['keyHash']], [1, undefined]);
    }
  });
});
