/** Partitions two instances in mode `eventual`, writes to both, and merges their rows. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import {
  conflictPageSchema,
  type ListedConflict,
  mergeStatusSchema,
} from '../../../runtime/src/contract/admin/merge.ts';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { spaceIdOf } from '../../soak/row-checker.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { setUuid } from '../../support/clusters/first-config.ts';
import { eventually, waitUntil } from '../../support/wait-until.ts';
import { notesApplication } from './fixtures/two-masters-application.ts';
import { type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import type { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

type Note = readonly [id: number, text: string];

const WRITES = 5000;
const SHARED_EVERY = 20;
const PATIENCE_MS = 90_000;

describeSimulated('two masters', () => {
  let set: SimulatedSet;
  let onConflict: (() => void) | undefined;

  before(async () => {
    const application = notesApplication(() => onConflict?.());
    set = await startReplicaSet(application, {
      instances: 2,
      role: 'notes',
      failover: { mode: 'eventual', failover_timeout: 2 },
    });
    const client = await set.connect(await set.leader());
    await spaceIdOf(client, 'notes');
    client.close();
  });
  after(() => set.stop());

  /** Returns the notes that each side has acknowledged. Some of them have the same id on both sides. */
  async function writeApart(from: number, count: number): Promise<readonly Note[]> {
    // A follower takes over alone only after it has recorded that it once had all rows.
    const leader = await set.settled();
    const follower = set.instances.find((instance) => instance !== leader)!;
    const hasSynced = (): boolean => follower.volume.read('in-sync.json') !== undefined;
    await waitUntil('the follower has caught up', hasSynced, PATIENCE_MS);
    world().network.cut(leader.host, follower.host);
    const written = await Promise.all(
      set.instances.map(async (instance, side) => {
        const isCutOff = async (): Promise<boolean> => {
          const { replicaSet, state } = await instance.status();
          const other = (await set.instances[1 - side]!.status()).replicaSet;
          return (
            state === 'RolesConfigured' && replicaSet?.writable === true && other?.writable === true
          );
        };
        await waitUntil('both instances lead', isCutOff, PATIENCE_MS);
        const notes = Array.from({ length: count }, (_, at): Note => {
          const id = from + 2 * at + (at % SHARED_EVERY === 0 ? 0 : side);
          return [id, `side ${side}`];
        });
        await write(instance, notes);
        return notes;
      }),
    );
    return written.flat();
  }

  async function write(instance: SimulatedInstance, notes: readonly Note[]): Promise<void> {
    const client = await set.connect(instance);
    const replace = (note: Note): Promise<unknown> =>
      client.request(requestType.REPLACE, [
        [key.SPACE_NAME, 'notes'],
        [key.TUPLE, note],
      ]);
    for (let at = 0; at < notes.length; at += 250)
      await Promise.all(notes.slice(at, at + 250).map(replace));
    client.close();
  }

  async function listAll(leader: SimulatedInstance): Promise<readonly ListedConflict[]> {
    const all: ListedConflict[] = [];
    let query: string | undefined = '';
    while (query !== undefined) {
      const { status, body } = await leader.request(
        'GET',
        `/admin/repair/conflicts?replicaSet=rows${query}`,
      );
      assert.equal(status, 200);
      const { conflicts, next } = conflictPageSchema.parse(body);
      all.push(...conflicts);
      query = next === null ? undefined : `&after=${next}`;
    }
    return all;
  }

  async function topics(): Promise<readonly string[]> {
    const statuses = await Promise.all(set.instances.map((instance) => instance.status()));
    return statuses.flatMap(({ issues }) => issues.map(({ topic }) => topic));
  }

  /** Waits until both instances have the same rows, and each note is either stored or listed, exactly once. */
  function accountFor(notes: readonly Note[]): Promise<void> {
    return eventually(
      'every write is accounted for',
      async () => {
        const leader = await set.settled();
        assert.ok(!(await topics()).includes('lost-rows'));
        const [rows = [], others] = await Promise.all(
          set.instances.map((one) => set.rowsAt(one, 'notes')),
        );
        assert.deepEqual(rows, others);
        const listed = (await listAll(leader)).flatMap(({ changes }) =>
          changes.map(({ lost }) => Object.values(lost as Record<string, unknown>)),
        );
        const ids = new Set(notes.map(([id]) => id));
        const found = [...rows, ...listed].filter(([id]) => ids.has(id as number));
        assert.deepEqual(found.map(String).toSorted(), notes.map(String).toSorted());
      },
      PATIENCE_MS,
    );
  }

  async function run(command: string): Promise<string> {
    return outputOf(await runTonearm(await set.settled(), command.split(' ')));
  }

  it('merges on request, asks the role, and resolves the other conflicts by side', async () => {
    const notes = await writeApart(0, 100);
    world().network.healCuts();
    await waitUntil(
      'rows are lost',
      async () => (await topics()).includes('lost-rows'),
      PATIENCE_MS,
    );
    const dry = mergeStatusSchema.parse(
      JSON.parse(await run('repair merge rows --dry-run -o json')),
    );
    assert.deepEqual([dry.applied, dry.resolved, dry.conflicts, dry.unresolved], [95, 1, 4, 0]);
    assert.equal((await set.rowsAt(await set.settled(), 'notes')).length, 100);

    await run('repair merge rows');
    await accountFor(notes.filter(([id]) => id !== 0));
    await waitUntil('the conflicts raise an issue', async () => (await topics()).includes('merge'));
    assert.match(
      await run('repair conflicts rows'),
      /written: .*\n {2}replace notes \[40\]\n +lost: +\{"id":40/,
    );
    const [first, second] = await listAll(await set.settled());
    await run(`repair resolve rows ${first?.id} --side lost`);
    assert.match(await run('repair resolve rows --all --side surviving'), /; 0 remain/);
    const rows = new Map((await set.rowsAt(await set.settled(), 'notes')) as readonly Note[]);
    assert.equal(rows.get(0), 'side 0+side 1');
    assert.deepEqual({ id: 40, text: rows.get(40) }, first?.changes[0]?.lost);
    assert.deepEqual({ id: 80, text: rows.get(80) }, second?.changes[0]?.surviving);
  });

  it('accepts auto_merge only in mode eventual', async () => {
    const leader = await set.settled();
    const route = `/admin/topology/replica-sets/${setUuid(0)}`;
    assert.equal((await leader.request('PATCH', route, { auto_merge: true })).status, 200);
    const refused = await leader.request('PATCH', '/admin/failover', { mode: 'disabled' });
    assert.match(JSON.stringify(refused.body), /auto_merge: needs failover mode/);
  });

  for (const [round, victim] of ['leader', 'follower'].entries()) {
    it(`merges 5,000 writes of each side although the ${victim} is killed during the merge`, async () => {
      const notes = await writeApart((round + 1) * 100_000, WRITES);
      const kill = Promise.withResolvers<SimulatedInstance>();
      onConflict = () => {
        onConflict = undefined;
        const merging = set.instances.find(({ name }) => name === world().time.current.name);
        assert.ok(merging !== undefined);
        const killed = set.instances.find((one) => (one === merging) === (victim === 'leader'))!;
        kill.resolve(killed.crash().then(() => killed));
      };
      world().network.healCuts();
      await waitUntil('the merge has begun', () => onConflict === undefined, PATIENCE_MS);
      (await kill.promise).start();
      await accountFor(notes);
    });
  }
});
