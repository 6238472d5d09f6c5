/** Runs clients of Cartridge's crud in three languages against two replica sets. All must get the same results. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { HttpPeers } from '../../runtime/src/net/adapters/http-peers.ts';
import { bucketRowsSchema } from '../../runtime/src/sharding/core/transfer-messages.ts';
import { bodyOf } from '../../runtime/src/testing/admin-request.ts';
import { LEADER_PENDING, untilSpaceExists } from '../support/clients/crud-calls.ts';
import { IprotoClient } from '../support/clients/iproto-client.ts';
import { setUuid } from '../support/clusters/first-config.ts';
import {
  type EditedTopology,
  LocalCluster,
  type LocalClusterOptions,
} from '../support/clusters/local-cluster.ts';
import { COOKIE, type LocalInstance } from '../support/clusters/local-instance.ts';
import { type Stateboard, startStateboard } from '../support/servers/stateboard.ts';
import { despite, waitUntil } from '../support/wait-until.ts';
import {
  type CrudCase,
  crudCases,
  type ErrorSeen,
  faultCases,
  type Outcome,
} from './connectors/crud-cases.ts';
import { type Connector, callerNames, findCaller } from './connectors/install.ts';
import { describeTarantoolClients } from './connectors/tarantool-clients.ts';

interface Answer {
  readonly returned?: readonly unknown[];
  readonly raised?: { readonly number: number; readonly message: string };
  /** The rows as Go's crud client decoded them. */
  readonly rows?: unknown;
  readonly error?: string;
}

interface ErrorText {
  readonly str: string;
}

/** Makes the calls with a connector, and replaces the UUIDs in its output with names. */
async function callAll(
  { command, args }: Connector,
  { port, names }: { readonly port: number; readonly names: ReadonlyMap<string, string> },
  cases: readonly CrudCase[],
): Promise<readonly Answer[]> {
  const calls = cases.map(({ call: [name, ...given] }) => [`crud.${name}`, given]);
  const text = await new Promise<string>((resolve, reject) => {
    const child = execFile(
      command,
      [...args, String(port)],
      { timeout: 60_000 },
      (error, stdout) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`${command} failed`, { cause: error }));
      },
    );
    child.stdin?.end(JSON.stringify(calls));
  });
  let named = text;
  for (const [uuid, name] of names) named = named.replaceAll(uuid, name);
  return JSON.parse(named) as readonly Answer[];
}

function check({ gives }: CrudCase, { returned, raised }: Answer): void {
  if ('raised' in gives) {
    assert.match(raised?.message ?? 'nothing was raised', gives.raised);
    return;
  }
  assert.equal(raised, undefined);
  const [result = null, error = null] = returned ?? [];
  if ('error' in gives) {
    assert.equal(result, null);
    checkError(gives.error, error);
    return;
  }
  checkResult(gives, result);
  checkErrors(gives.errors ?? [], (error ?? []) as readonly unknown[]);
}

function checkErrors(expected: readonly ErrorSeen[], errors: readonly unknown[]): void {
  assert.equal(errors.length, expected.length);
  for (const [at, one] of expected.entries()) checkError(one, errors[at]);
}

function checkResult(gives: Extract<Outcome, { errors?: unknown }>, result: unknown): void {
  if ('rows' in gives) assert.deepEqual((result as { rows: unknown } | null)?.rows, gives.rows);
  else if (typeof gives.value !== 'object' || gives.value === null)
    assert.equal(result, gives.value);
  else assert.partialDeepStrictEqual(result, gives.value);
}

function checkError({ err = /./, ...expected }: ErrorSeen, error: unknown): void {
  assert.partialDeepStrictEqual(error, expected);
  const seen = error as Record<'class_name' | 'err' | 'str', string>;
  assert.match(seen.err, err);
  assert.equal(seen.str, `${seen.class_name}: ${seen.err}`);
}

describe('clients of crud', () => {
  const running = new AsyncDisposableStack();
  const names = new Map<string, string>();
  let callers: ReadonlyMap<string, Connector | undefined>;
  let cluster: LocalCluster;

  const start = async (
    shape: Pick<LocalClusterOptions, 'storages' | 'fencingTtlSeconds'>,
  ): Promise<Stateboard> => {
    const stateboard = running.adopt(await startStateboard(), (started) => started.stop('SIGKILL'));
    const starting = LocalCluster.start({
      ...shape,
      provider: stateboard.provider('/crud'),
      application: path.join(import.meta.dirname, '../local/fixtures/crud-application.ts'),
    });
    cluster = running.adopt(await starting, (started) => started.stop());
    for (const one of cluster.storages.flat()) names.set((await one.status()).uuid, one.name);
    const login = { user: 'admin', password: COOKIE };
    const client = await IprotoClient.connect(cluster.router.port, login);
    running.defer(() => client.close());
    await untilSpaceExists(client, 'customers');
    return stateboard;
  };

  before(async () => {
    callers = new Map(callerNames.map((name) => [name, findCaller(name)]));
    // One test freezes a leader, and then starts a connector that writes to it. The lease is long, so that the frozen
    // instance is still the leader when that write arrives.
    await start({ storages: [1, 1], fencingTtlSeconds: 5 });
  });
  after(() => running.disposeAsync());

  describeTarantoolClients(() => cluster);

  it('are also served over HTTP', async () => {
    const { router } = cluster;
    const object = { id: 1, name: 'Ann' };
    await router.request('POST', '/crud/replace_object', { space: 'customers', object });
    const { status, body } = await router.request('POST', '/crud/get', {
      space: 'customers',
      key: 1,
    });
    assert.equal(status, 200);
    assert.partialDeepStrictEqual(body, { rows: [object] });
  });

  const seeIn = async (
    test: TestContext,
    name: (typeof callerNames)[number],
    cases: readonly CrudCase[],
  ): Promise<void> => {
    const connector = callers.get(name);
    if (connector === undefined) {
      test.skip(`what ${name} needs is not here`);
      return;
    }
    const answers = await callAll(connector, { port: cluster.router.port, names }, cases);
    assert.equal(answers.length, cases.length);
    for (const [at, one] of cases.entries()) {
      const { call } = one;
      await test.test(`crud.${call[0]} ${JSON.stringify(call.slice(1))}`, () => {
        check(one, answers[at]!);
        if (name === 'go') checkTyped(one, answers[at]!);
      });
    }
  };
  const crud = (name: string, args: object = {}): ReturnType<LocalInstance['request']> =>
    cluster.router.request('POST', `/crud/${name}`, { space: 'customers', ...args });
  const answers = (bucketId: number): Promise<unknown> =>
    waitUntil(
      `bucket ${bucketId} is read`,
      despite([LEADER_PENDING], async () =>
        bodyOf(await crud('get', { key: 0, opts: { bucket_id: bucketId } })),
      ),
    );

  for (const name of callerNames) {
    it(`get the expected results in ${name}`, (test) => seeIn(test, name, crudCases));
  }

  it('get an error for a long scan', async (test) => {
    for (let first = 1; first <= 210_000; first += 5000) {
      const tuples = Array.from({ length: 5000 }, (_, at) => [first + at, null, 'Ann']);
      const answer = await crud('replace_many', { tuples, opts: { noreturn: true, timeout: 30 } });
      assert.equal(answer.status, 200, JSON.stringify(answer).slice(0, 500));
    }
    for (const name of callerNames) await seeIn(test, name, faultCases.large);
  });

  it('are told that a write to a frozen leader may have been applied', async (test) => {
    const second = await cluster.leaderOf(1);
    for (const name of callerNames) {
      second.pause();
      await seeIn(test, name, faultCases.frozen).finally(() => second.resume());
      await answers(300);
    }
  });

  it('are told that nothing was written if a replica set died during a bucket transfer', async (test) => {
    await dieInMove(await cluster.leaderOf(0), await cluster.leaderOf(1));
    await answers(150);
    for (const name of callerNames) await seeIn(test, name, faultCases.dead);
  });

  it('are told that a bucket has no owner after its replica set was removed', async (test) => {
    await giveUp(cluster, setUuid(2));
    await waitUntil('the router has looked for it everywhere', async () => {
      const answer = await crud('get', { key: 0, opts: { bucket_id: 300 } });
      assert.equal(answer.status, 503, JSON.stringify(answer));
      return JSON.stringify(answer).includes('NO_ROUTE_TO_BUCKET');
    });
    for (const name of callerNames) await seeIn(test, name, faultCases.lost);
  });

  it('are told that a truncation was only partly done', async (test) => {
    await cluster.stop();
    // The lease is so long that it never expires in this test.
    const stateboard = await start({ storages: [1, 2], fencingTtlSeconds: 120 });
    const leader = await cluster.settled(1);
    // Without a state provider, the leader cannot remove its frozen follower from the in-sync set. It keeps waiting for
    // that follower, so its part of the truncation is never acknowledged.
    await stateboard.stop();
    cluster.storages[1]?.find((instance) => instance !== leader)?.pause();
    for (const name of callerNames) await seeIn(test, name, faultCases.unacknowledged);
  });
});

/**
 * Kills both sides of a bucket transfer, and restarts only the source. The bucket stays in the state `sending`, because
 * the source cannot ask the dead destination whether the transfer completed.
 */
async function dieInMove(source: LocalInstance, destination: LocalInstance): Promise<void> {
  const to = (await destination.status()).replicaSet?.uuid;
  const peers = new HttpPeers({ authorization: `Basic ${btoa(`admin:${COOKIE}`)}` });
  const ask = (method: string, body: object): Promise<unknown> =>
    peers.call(`127.0.0.1:${source.httpPort}`, method, body, { timeoutMs: 5000 });
  const replicaSetUuid = (await source.status()).replicaSet?.uuid;
  destination.pause();
  await ask('bucket.send', { to, count: 1 });
  await waitUntil('the WAL records that the bucket is being sent', async () => {
    const [row] = bucketRowsSchema.parse(await ask('bucket.rows', { replicaSetUuid, ids: [150] }));
    return row?.status === 'sending';
  });
  await source.crash();
  await Promise.all([destination.crash(), peers.close()]);
  source.start();
}

/** Removes a dead replica set from the config, even if it owns buckets. */
async function giveUp(cluster: LocalCluster, uuid: string): Promise<void> {
  const { router } = cluster;
  let members: readonly string[] = [];
  await cluster.editTopology(({ servers, replicasets }) => {
    const replicaSet = replicasets[uuid] as { weight: number; failover_priority: string[] };
    replicaSet.weight = 0;
    members = replicaSet.failover_priority;
    for (const member of members) Object.assign(servers[member] as object, { disabled: true });
  });
  const { body } = await router.request('GET', '/admin/cluster-config?secrets=shown');
  const { topology, vshard_groups } = (
    body as { sections: { topology: EditedTopology; vshard_groups: unknown } }
  ).sections;
  for (const member of members) topology.servers[member] = 'expelled';
  Reflect.deleteProperty(topology.replicasets, uuid);
  const released: unknown = JSON.parse(JSON.stringify(vshard_groups).replaceAll(uuid, 'expelled'));
  const answer = await cluster.patch(router, { topology, vshard_groups: released });
  assert.equal(answer.status, 200, JSON.stringify(answer.body));
}

/** Checks that the connector's typed crud client decoded the expected rows, and the errors that the call returned. */
function checkTyped({ gives }: CrudCase, { rows, error, returned }: Answer): void {
  if ('rows' in gives) assert.deepEqual(rows, gives.rows);
  const errors = [(returned?.[1] ?? []) as ErrorText | readonly ErrorText[]].flat();
  if (errors.length > 0) assert.equal(error, errors.map(({ str }) => str).join('\n'));
}
