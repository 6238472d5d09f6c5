import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  KeyOverview,
  KeyRestore,
  SavedKey,
} from '../../../runtime/src/contract/admin/keys.ts';
import { despite, ignoring } from '../../support/wait-until.ts';
import { awaitSettled } from '../checks/settled.ts';
import { EVOLVING, SCALING } from '../expected-errors.ts';
import type { Storage } from '../fixtures/accounts.ts';
import { ledgerSpaces } from '../fixtures/spaces.ts';
import { CLIENT_TIMEOUT_MS, isoTime } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import { ACCOUNTS } from '../workload.ts';
import type { World } from '../world.ts';
import { podOf } from './kill.ts';

const SPACES = [ACCOUNTS, ...ledgerSpaces.map(({ name }) => name)];
/** With this many customers, the new replica set gets the bucket of at least one. */
const CUSTOMERS = 24;
const DATING_MS = 1500;
const KILL_WITHIN_MS = 12;

/**
 * Deletes the rows of customers, adds a replica set, and renames a field. It then restores a customer whose bucket has
 * moved, and kills its leader meanwhile. The usual checks compare all other rows, and the stream's mirror.
 */
export const restoreKey: Step = {
  name: 'restore-key',
  causes: () => [...EVOLVING, ...SCALING],
  weight: 0,
  choices: (shape) => onlyIf(isCalm(shape) && !shape.isDestinationDown && shape.sets < 3),
  next: ({ sets, imageTag, evolved }) => ({
    sets: sets + 1,
    imageTag: imageTag + 1,
    evolved: evolved + 1,
  }),
  async run(world) {
    const { cluster, workload } = world;
    const ids = Array.from({ length: CUSTOMERS }, () => workload.nextValue());
    const owners = (): Promise<string[]> => Promise.all(ids.map((id) => ownerOf(world, `${id}`)));
    await Promise.all(ids.map((id) => write(world, id, id)));
    const before = await owners();
    await sleep(DATING_MS);
    const time = isoTime(Date.now());
    await sleep(DATING_MS);
    await Promise.all(ids.map((id) => write(world, id, undefined)));
    await cluster.api.apply(world.manifest);
    await awaitSettled(world);
    const id = ids[(await owners()).findIndex((owner, at) => owner !== before[at])];
    assert.ok(id !== undefined, "No customer's bucket has moved.");
    const balances = (await cluster.client())
      .role<Storage>('storage')
      .balance.watch(id)
      [Symbol.asyncIterator]();
    assert.equal((await balances.next()).value ?? null, null);
    await recorded(world, id, id, () => restore(world, { key: `${id}`, spaces: SPACES, time }));
    const watched = await Promise.race([balances.next(), sleep(CLIENT_TIMEOUT_MS)]);
    assert.equal(watched?.value, id, 'A watch has missed the restore.');
    await balances.return?.();
    // A job has changed the tally, which has the renamed field, under another key.
    assert.equal((await workload.tallies()).get(id), 0);
    await restore(world, { key: `tally-${id}`, time });
    assert.equal((await workload.tallies()).get(id), id);
  },
};

async function restore(
  world: World,
  request: { key: string; spaces?: string[]; time: string },
): Promise<void> {
  const { cluster } = world;
  const read = despite([/and not to/], () =>
    cluster.admin('POST', '/admin/keys/export-archived', request),
  );
  const { result: saved } = (await cluster.wait('the archive', read)) as { result: SavedKey };
  const send = async (expected?: number): Promise<KeyRestore> =>
    (await cluster.admin('POST', '/admin/keys/restore', { ...saved, expected })) as KeyRestore;
  const checksum = async (): Promise<number | undefined> => (await send()).present?.checksum;
  const expected = await checksum();
  const leader = await podOf(world, `leader-${(await ownerOf(world, saved.key)).at(-1)}`);
  const pid = cluster.pidOf(leader);
  const outcome = send(expected).catch(ignoring(/OUTCOME_UNKNOWN/));
  await sleep(world.random.integer(KILL_WITHIN_MS));
  cluster.signal(leader, 'crash');
  if ((await outcome) === undefined) {
    assert.equal(await checksum(), expected, 'An unconfirmed restore was applied in part.');
    world.count('interrupted key restores');
    await send(expected);
  }
  assert.equal(await checksum(), saved.copy.checksum);
  await assert.rejects(send(expected), /changed after they were saved/);
  await cluster.awaitRestart(leader, pid);
  await awaitSettled(world);
  world.count('restored keys');
}

async function ownerOf({ cluster }: World, key: string): Promise<string> {
  const spaces = [key.startsWith('tally') ? 'tally' : ACCOUNTS];
  const { matches } = (await cluster.admin('POST', '/admin/keys/show', {
    key,
    spaces,
  })) as KeyOverview;
  return matches[0]?.replicaSet ?? '';
}

/** Gives the customer a row in each space, or deletes them if `value` is undefined. */
function write(world: World, id: number, value: number | undefined): Promise<void> {
  return recorded(world, id, value, async () => {
    const client = await world.cluster.client();
    const functions = client.role<Storage>('storage');
    const options = { waitFor: 'mutationJobs', timeoutMs: CLIENT_TIMEOUT_MS } as const;
    await (value === undefined
      ? functions.close(id, options)
      : functions.add({ id, amount: value }, options));
    for (const space of ledgerSpaces.map((one) => client.space(one)))
      await (value === undefined ? space.delete(id) : space.replace({ id, value }));
  });
}

async function recorded(
  { workload: { ledger } }: World,
  id: number,
  value: number | undefined,
  work: () => Promise<void>,
): Promise<void> {
  const writes = SPACES.map((space) => ledger.send(`${space}/${id}`, value, Date.now()));
  await work();
  for (const one of writes) ledger.acknowledge(one, Date.now());
}
