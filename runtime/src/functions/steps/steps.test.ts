/** Tests `tx.call` under `startRole`. Each rule is broken twice: with keys that share a bucket, and with keys that do not. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, beforeEach, describe, it } from 'node:test';
import { z } from 'zod';
import {
  AppError,
  defineRole,
  defineSpace,
  type FunctionContext,
  mutation,
  mutationJob,
  query,
  queryAll,
  type Transaction,
} from '../../roles/api/index.ts';
import { checkDefinitions } from '../../roles/check-definitions.ts';
import { startInstance } from '../../testing/start-instance.ts';
import { startRole } from '../../testing/start-role.ts';
import { bucketOfCallKey } from '../core/call-key.ts';

const keyed = { primaryKey: ['id'], shardingKey: ['id'] } as const;
const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', coins: 'integer', note: 'string' },
  ...keyed,
});
const logins = defineSpace({
  name: 'login',
  fields: { id: 'string', email: 'string' },
  indexes: { email: { parts: ['email'], unique: 'per-replica-set' } },
  ...keyed,
});
const tickets = defineSpace({
  name: 'ticket',
  fields: { owner: 'string', code: { type: 'string', default: () => randomUUID() } },
  primaryKey: ['owner', 'code'],
  shardingKey: ['owner'],
});
const prices = defineSpace({
  name: 'price',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: 'everywhere',
});

type Script = (tx: Transaction, context: FunctionContext) => unknown;

/** What the mutation and the step `scripted` do in the current test. */
const scripts: { home: Script; step: Script } = { home: () => null, step: () => null };

const entry = z.object({ id: z.string(), note: z.string().default('') });
const give = (tx: Transaction, id: string, coins: number, note = ''): number =>
  tx(wallets).upsert({ id, coins, note }, [['+', 'coins', coins]]).coins;

const deposit = mutation({
  input: entry,
  by: 'id',
  run: (tx, { id, note }) => give(tx, id, 1, note),
});
const read = query({
  input: entry,
  by: 'id',
  run: (tx, { id }) => tx(wallets).get(id)?.coins ?? 0,
});
const scripted = mutation({
  input: entry,
  by: 'id',
  run: (tx, _, context) => scripts.step(tx, context) as string,
});
const stamped = z.object({
  id: z.string(),
  stamp: z.string().default(() => randomUUID()),
  trail: z.array(z.string()).default(() => [randomUUID()]),
  at: z.date().default(() => new Date()),
  query: z.string().transform((text) => new URLSearchParams(text)),
});

/** Changes its input and inserts two rows. Returns all that was generated, and what the input has become. */
function issueTickets(tx: Transaction, input: z.output<typeof stamped>): string {
  const { id, stamp, trail, at, query: search } = input;
  trail.push('seen');
  search.append('seen', 'yes');
  const codes = [1, 2].map(() => tx(tickets).insert({ owner: id }).code);
  return [...codes, stamp, at.getTime(), ...trail, search.toString()].join();
}

const issue = mutation({ input: stamped, by: 'id', run: issueTickets });
const unlisted = mutation({ input: entry, by: 'id', run: () => null });
const faraway = mutation({ input: entry, by: 'id', run: () => null });
const credit = mutationJob({
  name: 'credit',
  input: entry,
  by: 'id',
  run: (tx, { id }) => give(tx, id, 100),
});
const later = mutationJob({
  name: 'later',
  input: entry,
  by: 'id',
  run: (tx, _, context) => scripts.home(tx, context) as string,
});

const game = defineRole({
  name: 'game',
  spaces: [wallets, logins, prices, tickets],
  jobs: [credit, later],
  steps: { deposit, read, scripted, issue },
  functions: {
    read,
    play: mutation({
      input: entry,
      by: 'id',
      run: (tx, _, context) => scripts.home(tx, context) as string,
    }),
    passOn: mutation({
      input: stamped.extend({ to: z.string(), witness: z.string() }),
      by: 'id',
      run(tx, input) {
        const theirs = () => tx.call(issue, { id: input.to, query: 'of=step' });
        const note = [issueTickets(tx, input), theirs(), theirs()].join(' ');
        tx.call(deposit, { id: input.witness, note });
        return note;
      },
    }),
    stored: query({
      input: entry,
      by: 'id',
      run: (tx, { id }) => ({
        note: tx(wallets).get(id)?.note,
        codes: tx(tickets)
          .select()
          .map(({ code }) => code),
      }),
    }),
    playLater: mutation({ input: entry, by: 'id', run: (tx, input) => tx.enqueue(later, input) }),
    look: query({
      input: entry,
      by: 'id',
      run: (tx, _, context) => scripts.home(tx as Transaction, context) as string,
    }),
  },
});
const elsewhere = defineRole({ name: 'elsewhere', steps: { faraway } });

let round = 0;

/** Returns a key that no test has used. `startRole` has 30 buckets. */
function keyIn(bucketId: number): string {
  for (;;) {
    const key = `k${round++}`;
    if (bucketOfCallKey([key], 30) === bucketId) return key;
  }
}

const start = () => startRole(game, { with: [elsewhere], enabled: ['game'] });

describe('tx.call', () => {
  let role: Awaited<ReturnType<typeof start>>;
  before(async () => {
    role = await start();
  });
  after(() => role.stop());

  for (const [where, bucketId] of [
    ['in the home bucket', 1],
    ['in another bucket', 2],
  ] as const) {
    describe(`with a step ${where}`, () => {
      let home = '';
      let id = '';
      beforeEach(() => {
        [home, id] = [keyIn(1), keyIn(bucketId)];
      });
      const coins = (): Promise<number[]> =>
        Promise.all([home, id].map((key) => role.functions.read({ id: key })));
      const play = (script: Script, options = {}): Promise<unknown> => {
        scripts.home = (tx, context) => {
          give(tx, home, -1);
          return script(tx, context);
        };
        return role.functions.play({ id: home }, options);
      };
      const fails = async (script: Script, code: string, message: RegExp): Promise<void> => {
        await assert.rejects(play(script), { code, message });
        assert.deepEqual(await coins(), [0, 0]);
      };
      const stepFails = (step: Script, code: string, message: RegExp): Promise<void> => {
        scripts.step = step;
        return fails((tx) => tx.call(scripted, { id }), code, message);
      };

      it('commits both keys once, and shows a step the writes of earlier ones', async () => {
        const script: Script = (tx) => {
          const seen: number[] = [tx.call(deposit, { id }), tx.call(deposit, { id })];
          return [...seen, tx.call(read, { id }), tx.call(read, { id: home })];
        };
        assert.deepEqual(await play(script, { idempotencyKey: 'once' }), [1, 2, 2, -1]);
        assert.deepEqual(await play(script, { idempotencyKey: 'once' }), [1, 2, 2, -1]);
        assert.deepEqual(await coins(), [-1, 2]);
      });

      it('keeps the time, the UUIDs and the user', async () => {
        scripts.step = (_, { now, user, uuid }) => [now, user, uuid()].join();
        const script: Script = (tx, { now, user, uuid }) => {
          const [first, second] = [uuid(), uuid()];
          const note = tx.call(scripted, { id, note: `${now} ${first}` });
          tx.call(deposit, { id, note: note + second });
          return [
            note.startsWith(`${now},${user},`),
            new Set([first, second, note.slice(-36)]).size,
          ];
        };
        assert.deepEqual(await play(script), [true, 3]);
      });

      it('keeps the generated defaults of inputs and rows, but no change to an input', async () => {
        const witness = keyIn(3);
        const note = await role.functions.passOn(
          { id: home, to: id, witness, query: 'of=home' },
          { idempotencyKey: home },
        );
        assert.equal((await role.functions.stored({ id: witness })).note, note);
        const runs = note.split(' ').map((run) => run.split(','));
        assert.deepEqual(
          runs.map((run) => run.slice(5).join()),
          ['seen,of=home&seen=yes', 'seen,of=step&seen=yes', 'seen,of=step&seen=yes'],
        );
        assert.equal(new Set(runs.flatMap((run) => run.slice(0, 3))).size, 9);
        const stored = await Promise.all(
          [home, id].map((key) => role.functions.stored({ id: key })),
        );
        assert.deepEqual(
          stored.flatMap(({ codes }) => codes).sort(),
          runs.flatMap((run) => run.slice(0, 2)).sort(),
        );
      });

      it('works in a mutation job, and awaits the jobs of a step', async () => {
        scripts.step = (tx) => tx.enqueue(credit, { id });
        scripts.home = (tx) => [give(tx, home, -100), tx.call(scripted, { id })];
        await role.functions.playLater({ id: home }, { waitFor: 'mutationJobs' });
        assert.deepEqual(await coins(), [-100, 100]);
      });

      it('keeps the order of the calls for one key', async () => {
        let order = 0;
        scripts.home = (tx) => tx.call(deposit, { id });
        const calls = Array.from({ length: 5 }, () => role.functions.play({ id: home }));
        for (const result of await Promise.all(calls)) assert.equal(result, ++order);
      });

      it('shows a query the mutation for its key that was called before it', async () => {
        const played = play((tx) => tx.call(deposit, { id }));
        assert.equal(await role.functions.read({ id: home }), -1);
        await played;
      });

      it('fails with the error of a step, even if the mutation catches it', async () => {
        const refuse: Script = (tx) => {
          give(tx, id, 1);
          throw new AppError('REFUSED', { message: 'No.' });
        };
        await stepFails(refuse, 'REFUSED', /^No\.$/);
        const catching: Script = (tx) => {
          try {
            return tx.call(scripted, { id });
          } catch {
            return 'ignored';
          }
        };
        await fails(catching, 'REFUSED', /^No\. .*caught.*return a value instead/);
      });

      it('rejects an input that cannot be repeated', async () => {
        const advice =
          /gave the step game.deposit another input.*A step is run again too.*context\.now.*context\.uuid\(\)/;
        scripts.step = () => randomUUID();
        const sources: Script[] = [
          () => Math.random(),
          () => Date.now(),
          (tx) => tx.enqueue(credit, { id }),
          (tx) => tx.call(scripted, { id }),
        ];
        for (const source of sources) {
          const script: Script = (tx, context) =>
            tx.call(deposit, { id, note: String(source(tx, context)) });
          await fails(script, 'ROLE_FAILED', advice);
        }
      });

      it('rejects calls that differ between runs', async () => {
        let runs = 0;
        const other: Script = (tx) => tx.call(runs++ === 0 ? read : deposit, { id });
        await fails(other, 'ROLE_FAILED', /called game.deposit instead of game.read/);
        runs = 0;
        const fewer: Script = (tx) => runs++ === 0 && tx.call(deposit, { id });
        await fails(fewer, 'ROLE_FAILED', /called no further step instead of game.deposit/);
      });

      it('rejects a call in a step or a query', async () => {
        await stepFails(
          (tx) => tx.call(deposit, { id }),
          'NOT_SUPPORTED',
          /is a step.*from the mutation/,
        );
        scripts.home = (tx) => tx.call(read, { id });
        await assert.rejects(role.functions.look({ id: home }), /is a query.*make it a mutation/);
      });

      it('rejects a step that no role of the group lists, and an invalid input', async () => {
        await fails((tx) => tx.call(unlisted, { id }), 'ROLE_FAILED', /add it to the "steps"/);
        await fails(
          (tx) => tx.call(faraway, { id }),
          'NOT_SUPPORTED',
          /Enable the role in that group/,
        );
        // @ts-expect-error The note must be a string.
        const invalid: Script = (tx) => tx.call(deposit, { id, note: 5 });
        await fails(invalid, 'REQUEST_INVALID', /step game.deposit an invalid input \(note: /);
      });

      it('limits the number of steps, and what they write together', async () => {
        const repeat =
          (length: number): Script =>
          (tx) =>
            Array.from({ length }, () => tx.call(read, { id })).length;
        await fails(repeat(17), 'ROLE_FAILED', /more than 16 steps. Combine/);
        const note = 'x'.repeat(150_000);
        const other = keyIn(2 * bucketId - 1);
        const large: Script = (tx) => [id, other].map((key) => tx.call(deposit, { id: key, note }));
        await fails(large, 'REQUEST_INVALID', /may write 262144 bytes.*Write less/);
        assert.equal(await play(repeat(16)), 16);
      });

      it('confines a step to its key, and to spaces that it can hold', async () => {
        await stepFails((tx) => give(tx, home, 1), 'WRONG_SHARDING_KEY', /with tx\.call/);
        const login: Script = (tx) => tx(logins).insert({ id, email: 'a@example.com' });
        await stepFails(login, 'NOT_SUPPORTED', /unique index "email" lacks the sharding key/);
        await stepFails((tx) => tx(prices).insert({ id }), 'WRONG_SHARDING_KEY', /by: reference/);
      });
    });
  }

  it('hides steps from outside callers', async () => {
    const { status } = await role.request('POST', '/functions/game/deposit', { id: 'a' });
    assert.equal(status, 404);
    assert.equal((await role.request('POST', '/functions/game/read', { id: 'a' })).status, 200);
  });

  it('is not available in failover mode eventual', async () => {
    const { body } = await role.request('PATCH', '/admin/failover', { mode: 'eventual' });
    assert.match(JSON.stringify(body), /because role \\"game\\" has steps/);
  });

  it('rules out no failover mode while its role is not enabled', async () => {
    const plain = defineRole({ name: 'plain', dependencies: ['vshard-storage'] });
    await using other = await startInstance({ roles: [plain, elsewhere], enabled: ['plain'] });
    const { status, body } = await other.request('PATCH', '/admin/failover', { mode: 'eventual' });
    assert.equal(status, 200, JSON.stringify(body));
  });

  it('takes no queryAll as a step', () => {
    const all = queryAll({ run: () => 0, merge: () => 0 });
    // @ts-expect-error A step has a sharding key.
    const wrong = defineRole({ name: 'wrong', steps: { all } });
    assert.throws(() => checkDefinitions([wrong]), /step "all": it must come from/);
  });
});
