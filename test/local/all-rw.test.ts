/** Tests the replica set option `all_rw`, with two real processes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { startCluster, type TestCluster, type TestInstance } from '@tonearm/runtime/testing';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../runtime/src/net/core/values/values.ts';
import type { Fields } from '../../runtime/src/test-doubles/protocol/iproto-frames.ts';
import { IprotoClient } from '../support/clients/iproto-client.ts';
import { despite, waitUntil } from '../support/wait-until.ts';

const { SELECT, INSERT, REPLACE, UPDATE, UPSERT, DELETE, CALL, BEGIN } = requestType;
const NOTE: Fields = [[key.SPACE_NAME, 'note']];
const READ_ONLY = 7;
const DUPLICATE = 3;
const DENIED = 42;
const TIMEOUT = 78;
/** The follower has no such space, or is still loading its leader's data. */
const NOT_THERE_YET = /error (36|116):/;

const row = (...tuple: Value[]): Fields => [...NOTE, [key.TUPLE, tuple]];
const byId = (id: number): Fields => [...NOTE, [key.KEY, [id]]];
const get = (id: number): Fields => [...byId(id), [key.LIMIT, 1]];
const call = (name: string, ...args: Value[]): Fields => [
  [key.FUNCTION_NAME, name],
  [key.TUPLE, args],
];

function errorOf(client: IprotoClient, type: number, body: Fields, stream = 0): Promise<number> {
  return new Promise((resolve) => client.send(type, body, ({ error }) => resolve(error), stream));
}

describe('a replica set with all_rw', () => {
  const clients: IprotoClient[] = [];
  let cluster: TestCluster;
  let leader: TestInstance;
  let follower: TestInstance;
  let client: IprotoClient;

  async function connect(
    instance: TestInstance,
    user = 'admin',
    password = cluster.password,
  ): Promise<IprotoClient> {
    const opened = await IprotoClient.connect(Number(instance.addresses.split(':')[1]), {
      user,
      password,
    });
    clients.push(opened);
    return opened;
  }

  async function setAllRw(allRw: boolean): Promise<void> {
    const { replicasets } = (await follower.graphql('{ replicasets { uuid } }')) as {
      replicasets: { uuid: string }[];
    };
    const edit = `mutation { cluster { edit_topology(replicasets: [{ uuid: "${replicasets[0]!.uuid}", all_rw: ${allRw} }]) {
      replicasets { all_rw } } } }`;
    assert.deepEqual(await follower.graphql(edit), {
      cluster: { edit_topology: { replicasets: [{ all_rw: allRw }] } },
    });
  }

  before(async () => {
    cluster = await startCluster({
      main: new URL('fixtures/all-rw-application.ts', import.meta.url),
      replicaSets: [{ name: 'set', roles: ['notes'], instances: 2 }],
      failover: 'disabled',
    });
    leader = await cluster.leader('set');
    follower = cluster.instances.find((one) => one !== leader)!;
    client = await connect(follower);
    await waitUntil(
      'the follower has the space',
      despite([NOT_THERE_YET], () => client.request(SELECT, get(1))),
    );
  });
  after(async () => {
    for (const one of clients) one.close();
    await cluster.stop();
  });

  it('accepts writes on a follower only while it is on', async () => {
    assert.equal(await errorOf(client, INSERT, row(1, 'a')), READ_ONLY);
    await setAllRw(true);
    assert.deepEqual(await client.request(INSERT, row(1, 'a')), [[1, 'a']]);
    assert.deepEqual(await client.request(SELECT, get(1)), [[1, 'a']]);
    assert.deepEqual(await (await connect(leader)).request(SELECT, get(1)), [[1, 'a']]);
    const writable = { boxinfo: { general: { ro: false } } };
    assert.deepEqual(await leader.graphql('{ servers { boxinfo { general { ro } } } }'), {
      servers: [writable, writable],
    });
    await setAllRw(false);
    assert.equal(await errorOf(client, INSERT, row(2, 'a')), READ_ONLY);
    await setAllRw(true);
  });

  it('keeps the order of pipelined requests', async () => {
    const add = [['+', 'value', 1]];
    const replies = await Promise.all([
      client.request(REPLACE, row(3, 1)),
      client.request(UPDATE, [...byId(3), [key.TUPLE, add]]),
      client.request(UPSERT, [...row(3, 0), [key.OPS, add]]),
      client.request(SELECT, get(3)),
      client.request(DELETE, byId(3)),
      client.request(SELECT, get(3)),
    ]);
    assert.deepEqual(replies, [[[3, 1]], [[3, 2]], [], [[3, 3]], [[3, 3]], []]);
  });

  it('lets one of two conflicting inserts win', async () => {
    const both = [client, await connect(leader)];
    const errors = await Promise.all(both.map((one, at) => errorOf(one, INSERT, row(4, at))));
    assert.deepEqual(errors.toSorted(), [0, DUPLICATE]);
    for (const one of both)
      assert.deepEqual(await one.request(SELECT, get(4)), [[4, errors.indexOf(0)]]);
  });

  it('forwards the writes of roles, and truncate, but no transaction', async () => {
    assert.deepEqual(await client.request(CALL, call('notes.change', 10)), [
      ['2.5', '2.5', true, true],
    ]);
    assert.equal(await errorOf(client, CALL, call('notes.change', 1)), DUPLICATE);
    assert.equal(await errorOf(client, CALL, call('notes.transact', 20)), READ_ONLY);
    await errorOf(client, BEGIN, [], 1);
    assert.equal(await errorOf(client, INSERT, row(20, 0), 1), READ_ONLY);
    await client.request(CALL, call('box.space.note:truncate'));
    assert.deepEqual(await client.request(SELECT, get(1)), []);
  });

  it("applies the grants of the follower's client", async () => {
    const user = { name: 'reader', password: 'reader-password', grants: { read: ['note'] } };
    assert.equal((await follower.request('POST', '/admin/database-users', user)).status, 201);
    assert.equal(
      await errorOf(await connect(follower, user.name, user.password), INSERT, row(5, 0)),
      DENIED,
    );
  });

  it('rejects writes, and serves reads, while the leader is unreachable', async () => {
    await client.request(INSERT, row(6, 'kept'));
    await leader.kill();
    await waitUntil('a write is rejected', async () => {
      const error = await errorOf(client, INSERT, row(7, 0));
      // The outcome is unknown if the follower forwards the write before it sees the connection close.
      if (error !== TIMEOUT) assert.equal(error, READ_ONLY);
      return error === READ_ONLY;
    });
    assert.deepEqual(await client.request(SELECT, get(6)), [[6, 'kept']]);
    assert.deepEqual(await client.request(SELECT, get(7)), []);
  });
});
