import assert from 'node:assert/strict';
import { it } from 'node:test';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import { ignoring, waitUntil } from '../../support/wait-until.ts';

export const CONNECTIONS_LIMIT = 10;
const TURNED_AWAY = /there is no greeting|the connection has ended without an answer/;

export function connectionsLimit(shared: SharedCluster): void {
  it('a router accepts up to connections_limit clients, and another when one disconnects', async () => {
    await using running = new AsyncDisposableStack();
    const { router } = shared();
    const connect = (): Promise<IprotoClient | undefined> =>
      IprotoClient.connect(router.port, { user: 'admin', password: COOKIE }).then(
        (client) => running.adopt(client, () => client.close()),
        ignoring(TURNED_AWAY),
      );
    const taken: IprotoClient[] = [];
    while (taken.length < CONNECTIONS_LIMIT) taken.push(await waitUntil('it is taken', connect));
    assert.equal(await connect(), undefined);
    const { issues } = await router.status();
    assert.match(
      issues.find(({ topic }) => topic === 'capacity')?.message ?? '',
      /connections_limit/,
    );
    taken[0]?.close();
    await waitUntil('another is taken', async () => (await connect()) !== undefined);
  });
}
