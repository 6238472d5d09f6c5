/** What each kind of request does while its bucket is locked, on one real instance in this process. */
import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import { z } from 'zod';
import { Grants } from '../../auth/core/grants.ts';
import { sweep } from '../../built-in-roles/expiration/sweep.ts';
import { connect } from '../../client/connect.ts';
import { mutation, query } from '../../roles/api/define-function.ts';
import { mutationJob } from '../../roles/api/define-job.ts';
import { defineMigration } from '../../roles/api/define-migration.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { BucketService } from '../../sharding/buckets/bucket-service.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { bucketIdStrCrc32 } from '../../sharding/core/bucket-id.ts';
import { applyIntent } from '../../sharding/locks/intents.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { holdFor, lockBucket } from '../../test-doubles/storages/locked-engine.ts';
import { despite, eventually, NOT_RUN } from '../../test-doubles/wait-until.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

const BUCKET = bucketIdStrCrc32('ann', 30);
const NEIGHBOUR = Array.from({ length: 500 }, (_, at) => `n${at}`).find(
  (id) => bucketIdStrCrc32(id, 30) === BUCKET,
)!;
/** Nobody answers for this home, so only the test settles its intents. */
const NOWHERE = 999;
const PATIENT = { timeoutMs: 30_000 };
const LOCKED = { code: 'BUCKET_MOVING', message: /is locked by a mutation/ };
const NO_TURN = { code: 'OVERLOADED', message: /cannot get its turn in time, because bucket/ };

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string', text: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const sessions = defineSpace({
  name: 'session',
  fields: { id: 'string', until: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const appending = { input: z.string(), by: () => 'ann' };
const appendLater = mutationJob({
  ...appending,
  name: 'append',
  attempts: 1,
  run: (tx, more) => void tx(notes).replace({ id: 'ann', text: tx(notes).get('ann')!.text + more }),
});
let context: RoleContext;
let meanwhile: () => Promise<unknown>;
const app = defineRole({
  name: 'app',
  dependencies: ['crud-storage', 'crud-router'],
  init: (given) => void (context = given),
  spaces: [notes, sessions],
  jobs: [appendLater],
  // Without a step, the leader would drop the spaces of locks whenever they are empty.
  steps: { unused: mutation({ by: () => 'ann', run: () => null }) },
  rpc: {
    peek: async (own) => (await own.space('note').get(['ann']))?.['text'],
    /** Lets the test lock the bucket after the call has started. */
    async twice(own, through: string) {
      await meanwhile();
      const note = (through === 'shared' ? context : own).space('note');
      if (through === 'call') await own.vshard.callrw(BUCKET, 'app.mark', []);
      else await note.update(['ann'], [['=', 'text', 'callrw']]);
    },
    mark: (own) => own.space('note').update(['ann'], [['=', 'text', 'callrw']]),
  },
  functions: {
    append: mutation({
      ...appending,
      run: (tx, more) =>
        void tx(notes).replace({ id: 'ann', text: tx(notes).get('ann')!.text + more }),
    }),
    ask: mutation({ by: () => 'bob', run: (tx) => void tx.enqueue(appendLater, ' job') }),
    read: query({
      input: z.string(),
      by: (id) => id,
      run: (tx, id) => tx(notes).get(id)?.text ?? null,
    }),
  },
});

describe('a locked bucket', () => {
  const runs = mock.method(BucketService.prototype, 'run');
  const service = (): BucketService => runs.mock.calls.at(-1)!.this as BucketService;
  const storage = (): BucketStorage => service().storage as unknown as BucketStorage;
  const text = async (): Promise<unknown> => (await context.space('note').get(['ann']))?.['text'];
  const row = (value: string) => ({ id: 'ann', bucket_id: BUCKET, text: value });
  const waiting = (count: number): Promise<void> =>
    eventually(`${count} calls wait`, () => assert.equal(service().queue.length, count), 10_000, 2);
  let one: OneInstance;

  /** Holds a write that changes the text of `ann` from "old" to "held". */
  async function lock(): Promise<() => Promise<unknown>> {
    await context.space('note').replace(row('old'));
    const step = (rows: MemoryTransaction): unknown =>
      rows.update('note', ['ann'], [['=', 'text', 'held']]);
    return lockBucket(
      storage(),
      { ...holdFor(BUCKET), homeBucket: NOWHERE, time: Date.now(), keys: [['ann']] },
      step,
    );
  }

  before(async () => {
    one = await OneInstance.start([app], ['app']);
    await context.call(app).read('ann', PATIENT);
  });
  after(() => one[Symbol.asyncDispose]());

  it('makes mutations, callrw and crud writes wait in order', async () => {
    const apply = await lock();
    const calls: Promise<unknown>[] = [];
    const starts = [
      () => context.call(app).append(' 1', PATIENT),
      () => context.vshard.callrw(BUCKET, 'app.peek', [], PATIENT),
      () => context.call(app).append(' 2', PATIENT),
      () => context.crud.update('note', ['ann'], [['=', 'text', 'crud']], PATIENT),
      () => context.call(app).append(' 3', PATIENT),
    ];
    for (const start of starts) await waiting(calls.push(start()));
    await apply();
    assert.equal((await Promise.all(calls))[1], 'held 1');
    assert.equal(await text(), 'crud 3');
    assert.equal(service().queue.length, 0);
  });

  for (const through of ['own', 'shared', 'call']) {
    it(`lets a running callrw go on ahead of the line, through: ${through}`, async () => {
      const isWaiting = Promise.withResolvers();
      const started = Promise.withResolvers();
      meanwhile = () => {
        started.resolve(null);
        return isWaiting.promise;
      };
      const running = context.vshard.callrw(BUCKET, 'app.twice', [through], PATIENT);
      await started.promise;
      const apply = await lock();
      const later = context.call(app).append(' later', PATIENT);
      await waiting(1);
      isWaiting.resolve(null);
      await waiting(through === 'call' ? 2 : 1);
      await apply();
      await Promise.all([running, later]);
      assert.equal(await text(), 'callrw later');
    });
  }

  it('rejects a call whose deadline passes as not executed', async () => {
    const apply = await lock();
    await assert.rejects(context.call(app).append('!', { timeoutMs: 100 }), NO_TURN);
    await apply();
    assert.equal(await text(), 'held');
  });

  it('makes a query wait only if its own key has held writes', async () => {
    const apply = await lock();
    assert.equal((await context.crud.get('note', ['ann'], { mode: 'write' }))?.['text'], 'old');
    const own = context.call(app).read('ann', PATIENT);
    await waiting(1);
    assert.equal(await context.call(app).read(NEIGHBOUR), null);
    await apply();
    assert.equal(await own, 'held');
  });

  it('keeps the reads of a key behind its waiting write, until that runs or gives up', async () => {
    await context.space('note').replace(row('old'));
    const apply = await lockBucket(storage(), { ...holdFor(BUCKET), homeBucket: NOWHERE });
    const late = assert.rejects(context.call(app).append('?', { timeoutMs: 200 }), NO_TURN);
    assert.equal(await context.call(app).read('ann', PATIENT), 'old');
    await late;
    const calls = [
      context.call(app).append('!', PATIENT),
      context.call(app).read('ann', PATIENT),
      context.crud.get('note', ['ann'], { ...PATIENT, mode: 'write' }).then((got) => got?.['text']),
    ];
    await context.call(app).read(NEIGHBOUR);
    await eventually('a call waits', () => assert.ok(service().queue.length > 0), 10_000, 2);
    await apply();
    assert.deepEqual((await Promise.all(calls)).slice(1), ['old!', 'old!']);
  });

  it('shows its held writes only to a user whose grant names their space', () => {
    assert.equal(new Grants({ read: ['*'] }).lacks('read', '_intent'), 'Read');
    assert.equal(new Grants({ read: ['_intent'] }).lacks('read', '_intent'), undefined);
  });

  it('makes a mutation job wait', async () => {
    const apply = await lock();
    const asked = context.call(app).ask(undefined, { ...PATIENT, waitFor: 'mutationJobs' });
    await waiting(1);
    await apply();
    await asked;
    assert.equal(await text(), 'held job');
  });

  for (const direct of [false, true]) {
    it(`keeps the order of pipelined crud calls, with direct: ${direct}`, async () => {
      const addresses = `127.0.0.1:${one.port}`;
      await using client = await connect({ addresses, password: COOKIE, direct });
      const space = client.space(notes);
      const select = () => space.select([['=', 'id', 'ann']]);
      // These calls would open the fast path.
      for (let round = 0; round < 5; round++) await Promise.all([space.get('ann'), select()]);
      const apply = await lock();
      const calls = Promise.all([
        space.replace({ id: 'ann', text: 'first' }),
        space.get('ann'),
        context.crud.get('note', [NEIGHBOUR]).then(() => undefined),
        space.update('ann', [['=', 'text', 'second']]),
        space.get('ann'),
      ]);
      await waiting(4);
      const selected = select();
      await waiting(5);
      await apply();
      const texts = (await calls).map((got) => got?.text);
      assert.deepEqual(texts, ['first', 'first', undefined, 'second', 'second']);
      assert.equal((await selected)[0]?.text, 'second');
    });
  }

  it('lets the router retry batches, and makes single writes wait', async () => {
    await using client = await connect({ addresses: `127.0.0.1:${one.port}`, password: COOKIE });
    await client.space(notes).get('ann');
    const apply = await lock();
    const batch = client.space(notes).replaceMany([{ id: NEIGHBOUR, text: 'batch' }], PATIENT);
    const single = client.space(notes).replace({ id: 'ann', text: 'single' });
    await waiting(1);
    await apply();
    assert.deepEqual((await batch).errors, []);
    await single;
    assert.equal(await text(), 'single');
  });

  it('rejects the writes of a role', async () => {
    const apply = await lock();
    await assert.rejects(context.space('note').replace(row('new')), LOCKED);
    await assert.rejects(
      context.atomic((rows) => rows.delete('note', ['ann'])),
      LOCKED,
    );
    await apply();
  });

  it('keeps its expired rows until the lock ends, unless the held writes extend them', async () => {
    for (const id of ['ann', NEIGHBOUR])
      await context.space('session').insert({ id, bucket_id: BUCKET, until: 1 });
    const apply = await lockBucket(storage(), holdFor(BUCKET), (rows) =>
      rows.update('session', ['ann'], [['=', 'until', 9]]),
    );
    const rule = { space: 'session', field: 'until', unit: 'seconds', cutoffMs: 5000 } as const;
    const counts: number[] = [];
    const unlock = async (): Promise<void> => {
      await apply();
    };
    for await (const count of sweep(context, rule, 10, unlock)) counts.push(count);
    assert.deepEqual(counts, [0, 0, 1]);
    assert.equal((await context.space('session').get(['ann']))?.['until'], 9);
  });

  it('makes calls wait for a reservation too', async () => {
    const release = service().locks.reserve(BUCKET, holdFor(BUCKET))!;
    assert.equal(await context.call(app).read('ann'), 'held');
    const call = context.call(app).append('!', PATIENT);
    await waiting(1);
    release();
    await call;
    assert.equal(await text(), 'held!');
  });

  it('makes a truncation wait, which stops new locks', async () => {
    const apply = await lock();
    const truncated = storage().write((rows) => rows.truncate('note'));
    await assert.rejects(lockBucket(storage(), holdFor(1 + (BUCKET % 30))), /cannot be locked/);
    await apply();
    await truncated;
    assert.equal(await text(), undefined);
    await (await lock())();
  });

  it('stays locked through a restart, and makes a migration wait at its start and at a row', async () => {
    await lock();
    const seen: unknown[] = [];
    const up = defineMigration({
      name: '001',
      async up(migration) {
        seen.push((await migration.space('note').get(['ann']))?.['text']);
        await lockBucket(storage(), { ...holdFor(BUCKET), homeBucket: NOWHERE }, (rows) =>
          rows.update('note', ['ann'], [['=', 'text', 'later']]),
        );
        await migration.changeRows('note', (note) => ({ text: `${String(note['text'])}!` }));
      },
    });
    await one.runRelease({ roles: [app], migrations: [up] });
    for (const expected of [[], ['held']]) {
      const apply = (rows: MemoryTransaction): void => {
        assert.equal(rows.held.locks.signals.isPaused, true);
        assert.deepEqual(seen, expected);
        assert.equal(applyIntent(rows, BUCKET)?.holdId, 'hold');
      };
      const applied = despite([NOT_RUN], () => storage().write(apply));
      await eventually('the migration waits', applied, 10_000, 20);
    }
    await one.comesTo('RolesConfigured');
    assert.equal(await context.call(app).read('ann', PATIENT), 'later!');
  });
});
