import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import type { KeyErasure, KeyOverview } from '../../../contract/admin/keys.ts';
import { AppError } from '../../../foundation/app-error.ts';
import { digestTagOf } from '../../../functions/core/key-tag.ts';
import { Receipts } from '../../../functions/storage/receipts.ts';
import { mutation, query } from '../../../roles/api/define-function.ts';
import { job, mutationJob } from '../../../roles/api/define-job.ts';
import { defineRole } from '../../../roles/api/define-role.ts';
import { defineSpace } from '../../../roles/api/spaces/define-space.ts';
import { bucketIdStrCrc32 } from '../../../sharding/core/bucket-id.ts';
import { bodyOf } from '../../../testing/admin-request.ts';
import { startRole } from '../../../testing/start-role.ts';

const DAY_MS = 86_400_000;
const profiles = defineSpace({
  name: 'profile',
  fields: { user_id: 'string', secret: 'string' },
  primaryKey: ['user_id'],
  shardingKey: ['user_id'],
});
/** No index starts with the sharding key. */
const notes = defineSpace({
  name: 'note',
  engine: 'disk',
  fields: { id: 'string', user_id: 'string' },
  primaryKey: ['id', 'user_id'],
  shardingKey: ['user_id'],
});
const tickets = defineSpace({
  name: 'ticket',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const settings = defineSpace({
  name: 'setting',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: 'none',
});

const byUser = { input: z.string(), by: (user: string) => user };
const ran: string[] = [];
const remind = job({ name: 'remind', input: z.string(), run: (_, text) => void ran.push(text) });
const credit = mutationJob({ name: 'credit', ...byUser, run: () => undefined });
const payOut = job({ name: 'pay-out', input: z.string(), onDead: credit, run: () => undefined });
const eraseLater = mutationJob({
  name: 'erase-later',
  ...byUser,
  run: (tx) => void tx.erase([profiles, notes]),
});
const eraseStep = mutation({ ...byUser, run: (tx) => tx.erase([profiles, notes]) });
const pair = z.object({ user: z.string(), other: z.string() });

const people = defineRole({
  name: 'people',
  spaces: [profiles, notes, tickets, settings],
  jobs: [remind, credit, payOut, eraseLater],
  steps: { eraseStep },
  functions: {
    signUp: mutation({
      ...byUser,
      run(tx, user_id) {
        for (let id = 0; id < 600; id++) tx(notes).replace({ id: String(id), user_id });
        tx.enqueue(remind, `secret-${user_id}.`, { delayMs: DAY_MS });
        return tx(profiles).replace({ user_id, secret: `secret-${user_id}.` });
      },
    }),
    fail: mutation({
      ...byUser,
      run(_, user) {
        throw new AppError('NO', { message: `secret-${user}.`, status: 400 });
      },
    }),
    rowsOf: query({ ...byUser, run: (tx) => tx(profiles).count() + tx(notes).count() }),
    pay: mutation({
      input: pair,
      by: 'user',
      run: (tx, { other }) => tx.enqueue(credit, other, { delayMs: DAY_MS }),
    }),
    payOut: mutation({ ...byUser, run: (tx, id) => tx.enqueue(payOut, id, { delayMs: DAY_MS }) }),
    erase: mutation({
      ...byUser,
      run(tx, user) {
        tx.enqueue(remind, `goodbye ${user}`);
        tx.enqueue(credit, 'bank');
        return tx.erase([profiles, notes]);
      },
    }),
    eraseLater: mutation({
      ...byUser,
      run: (tx, user) => [1, 2].map(() => tx.enqueue(eraseLater, user)),
    }),
    eraseOther: mutation({
      input: pair,
      by: 'user',
      run(tx, { user, other }) {
        const rows = tx.call(eraseStep, other);
        if (user === 'undecided') throw new AppError('NO', { status: 400 });
        return rows;
      },
    }),
    eraseTooSlowly: mutation({
      ...byUser,
      budget: { writtenBytes: 1000 },
      run(tx) {
        try {
          tx.erase([profiles, notes]);
        } catch {
          // The mutation must fail all the same.
        }
      },
    }),
    eraseWrongly: mutation({
      input: z.enum(['nothing', 'empty', 'names', 'unsharded']),
      by: (how) => how,
      run(tx, how) {
        const lists = { nothing: undefined, empty: [], names: ['note'], unsharded: [settings] };
        tx.erase(lists[how] as never);
      },
    }),
  },
});

const start = () => startRole(people);

describe('the erasure of a key', () => {
  let role: Awaited<ReturnType<typeof start>>;
  before(async () => {
    role = await start();
  });
  after(() => role.stop());

  const keys = Array.from({ length: 2000 }, (_, number) => `k${number}`);
  /** Returns an unused key in this one of the 30 buckets. */
  const keyIn = (bucketId: number): string =>
    keys.splice(
      keys.findIndex((key) => bucketIdStrCrc32([key], 30) === bucketId),
      1,
    )[0]!;
  const post = (route: string, body: object) => role.request('POST', `/admin/${route}`, body);
  const erase = async (body: object): Promise<KeyErasure> =>
    (bodyOf(await post('_tonearm/keys/erase', body)) as { result: KeyErasure }).result;
  /** Returns the spaces in which any row has this text. */
  async function holdersOf(text: string): Promise<string[]> {
    const found: string[] = [];
    for (const name of ['profile', '_job', '_receipt', '_idempotency_key', '_erasure']) {
      const values = (await role.context.space(name).select()).flatMap(Object.values);
      const texts = values.map((one) =>
        one instanceof Uint8Array ? Buffer.from(one).toString() : JSON.stringify(one),
      );
      if (texts.some((one) => one.includes(text))) found.push(name);
    }
    return found;
  }

  it('erases a key in a mutation job, and two such jobs do not block each other', async () => {
    const ann = keyIn(1);
    await role.functions.signUp(ann);
    await role.functions.eraseLater(ann);
    await role.runDueJobs();
    assert.equal(await role.functions.rowsOf(ann), 0);
    assert.deepEqual(await holdersOf(`secret-${ann}.`), []);
  });

  it("deletes rows, results and timers, and leaves those of the bucket's other keys", async () => {
    const [ann, bob] = [keyIn(2), keyIn(2)];
    const once = { idempotencyKey: 'once' };
    for (const user of [ann, bob]) {
      await role.functions.signUp(user);
      await role.functions.signUp(user, once);
      await assert.rejects(role.functions.fail(user, { idempotencyKey: 'fails' }), { code: 'NO' });
    }
    const everywhere = ['profile', '_job', '_receipt', '_idempotency_key'];
    assert.deepEqual(await holdersOf(`secret-${ann}.`), everywhere);
    assert.equal(await role.functions.erase(ann, { idempotencyKey: 'erase' }), 601);
    assert.deepEqual(await holdersOf(`secret-${ann}.`), []);
    assert.deepEqual(await holdersOf(`secret-${bob}.`), everywhere);
    assert.equal(await role.functions.rowsOf(bob), 601);
    assert.equal((await role.functions.signUp(bob, once)).secret, `secret-${bob}.`);

    const erased = (applied: boolean) => ({ code: 'KEY_ERASED', details: { applied } });
    await assert.rejects(role.functions.signUp(ann, once), erased(true));
    await assert.rejects(role.functions.fail(ann, { idempotencyKey: 'fails' }), erased(false));
    assert.equal(await role.functions.rowsOf(ann), 0);
    await role.runDueJobs();
    assert.deepEqual(ran, [`goodbye ${ann}`]);

    await role.functions.signUp(ann);
    assert.equal(await role.functions.erase(ann, { idempotencyKey: 'erase' }), 601);
    assert.equal(await role.functions.rowsOf(ann), 601, 'a repeat does not erase the new rows');
  });

  it('spares the results of a key that has the same bucket and the same weak hash', async () => {
    // The FNV-1a hashes of these keys are equal.
    const [ann, bob] = ['u18455bo59', 'u1isqbsz61'];
    assert.equal(bucketIdStrCrc32([ann], 30), bucketIdStrCrc32([bob], 30));
    for (const user of [ann, bob]) {
      await role.functions.signUp(user);
      await role.functions.signUp(user, { idempotencyKey: 'once' });
    }
    await erase({ key: ann });
    assert.deepEqual(await holdersOf(ann), []);
    assert.deepEqual(await holdersOf(`secret-${bob}.`), [
      'profile',
      '_job',
      '_receipt',
      '_idempotency_key',
    ]);
    assert.equal((await role.functions.signUp(bob, { idempotencyKey: 'once' })).user_id, bob);
  });

  it('leaves a repeat that waits for unrecorded jobs its usual error', async () => {
    const [ann, idempotencyKey] = [keyIn(10), 'once'];
    await role.functions.signUp(ann, { idempotencyKey });
    await assert.rejects(role.functions.signUp(ann, { idempotencyKey, waitFor: 'mutationJobs' }), {
      code: 'JOB_OUTCOME_UNKNOWN',
      message: /its jobs were not recorded/,
    });
  });

  it('withholds a result that is stored without a tag, and says how long that stays', async (t) => {
    const ann = keyIn(3);
    // eslint-disable-next-line @typescript-eslint/unbound-method -- It is called with its receiver.
    const { slotOf } = Receipts.prototype;
    const older = t.mock.method(
      Receipts.prototype,
      'slotOf',
      function (this: Receipts, ...call: Parameters<typeof slotOf>) {
        return { ...slotOf.apply(this, call), key: undefined };
      },
    );
    await role.functions.signUp(ann, { idempotencyKey: 'old' });
    older.mock.restore();
    const { warnings } = await erase({ key: ann });
    assert.match(warnings.join(), /has 1 stored results that do not record their keys.*until 20/);
    await assert.rejects(role.functions.signUp(ann, { idempotencyKey: 'old' }), {
      code: 'KEY_ERASED',
    });
  });

  it('is refused while a job may carry money, until that is cancelled by the ID in the error', async () => {
    const [ann, bob, cem] = [keyIn(4), keyIn(5), keyIn(6)];
    for (const user of [ann, bob, cem]) await role.functions.signUp(user);
    const ids = [
      await role.functions.pay({ user: ann, other: bob }),
      await role.functions.payOut(cem),
    ];
    await assert.rejects(role.functions.erase(ann), { code: 'KEY_BUSY' });
    for (const [at, key] of [ann, bob, cem].entries()) {
      const { status, body } = await post('_tonearm/keys/erase', { key });
      assert.equal(status, 409);
      assert.ok(JSON.stringify(body).includes(`(delayed, ID ${ids[at >> 1]})`));
      assert.equal(await role.functions.rowsOf(key), 601);
    }
    for (const id of ids) bodyOf(await post('jobs/cancel', { id }));
    for (const key of [ann, bob, cem]) assert.equal((await erase({ key })).timers, 1);
  });

  it('commits with the mutation whose step it is, or not at all', async () => {
    const [ann, bob] = [keyIn(7), keyIn(8)];
    await role.functions.signUp(bob);
    await assert.rejects(role.functions.eraseOther({ user: 'undecided', other: bob }));
    await assert.rejects(role.functions.eraseTooSlowly(bob), { code: 'BUDGET_EXCEEDED' });
    assert.equal(await role.functions.rowsOf(bob), 601);
    assert.equal(await role.functions.eraseOther({ user: ann, other: bob }), 601);
    assert.equal(await role.functions.rowsOf(bob), 0);
    assert.deepEqual(await holdersOf(`secret-${bob}.`), []);
  });

  it('needs a list of sharded spaces', async () => {
    for (const how of ['nothing', 'empty', 'names'] as const)
      await assert.rejects(role.functions.eraseWrongly(how), /needs a list of one or more spaces/);
    await assert.rejects(
      role.functions.eraseWrongly('unsharded'),
      /"setting", which is not sharded/,
    );
  });

  it('blocks the restore of earlier rows in the erased spaces only, unless it is forced', async () => {
    const key = keyIn(9);
    const save = async (...spaces: string[]) => {
      const { warnings, ...saved } = bodyOf(await post('keys/export', { key, spaces })) as {
        warnings: unknown;
      };
      return saved;
    };
    const restore = async (saved: object) => (await post('keys/restore', saved)).status;
    await role.functions.signUp(key);
    const [profile, note] = [await save('profile'), await save('note')];
    const plan = await erase({ key, spaces: ['profile'], dryRun: true });
    assert.match(plan.warnings.join(), /^The key keeps its rows in note \(600\)\.$/);
    assert.equal(await restore(profile), 200);
    assert.deepEqual(await erase({ key, spaces: ['profile'] }), plan);
    assert.deepEqual([await restore(profile), await restore(note)], [410, 200]);
    assert.equal(await restore({ ...profile, force: true }), 200);
    const { matches } = bodyOf(await post('keys/show', { key })) as KeyOverview;
    const erased = matches[0]!.spaces.filter(({ erasedAt }) => erasedAt !== undefined);
    assert.partialDeepStrictEqual(erased, [{ name: 'profile' }]);
    assert.equal(erased.length, 1);

    await role.functions.signUp(key);
    const second = await save('profile');
    assert.equal(await restore(second), 200);
    await erase({ key });
    assert.equal(await restore(second), 410);
  });

  it('does not take a line with a carriage return for a key without rows', async () => {
    await assert.rejects(erase({ key: 'ann\r' }), /a file with CRLF/);
    assert.match(
      (await erase({ key: '"ann\\r"', spaces: ['note'] })).warnings.join(),
      /has no rows/,
    );
  });

  it('says that a key has no rows before it lists what the key can mean', async () => {
    await assert.rejects(erase({ key: 'nobody' }), /has no rows[^]*--space ticket/);
  });

  it('is audited without the key', async () => {
    await erase({ key: 'ann@example.com', spaces: ['note'] });
    const events = JSON.stringify(bodyOf(await role.request('GET', '/admin/events')));
    assert.match(events, /eraseKey/);
    assert.doesNotMatch(events, /ann@example/);
  });

  it('keeps the tags that receipts have stored, which tell the types and parts of keys apart', () => {
    const tags = [['7'], [7], ['a', 'b'], ['ab'], [Uint8Array.of(55)]].map(digestTagOf);
    assert.deepEqual(
      tags.map((tag) => Buffer.from(tag).toString('hex')),
      [
        '2dc01e19624f0782',
        '51477365cc119b93',
        '4241de65c695735d',
        '397c50708ce494db',
        'f999472526d1d533',
      ],
    );
  });
});
