import assert from 'node:assert/strict';
import { it } from 'node:test';
import { IprotoClient } from '../support/iproto-client.ts';
import { LocalCluster } from '../support/local-cluster.ts';
import { COOKIE } from '../support/local-instance.ts';
import { startStateboard } from '../support/stateboard.ts';
import { waitUntil } from '../support/wait-until.ts';

it('a router takes no more than connections_limit, and another when one has gone [CFG-45]', async () => {
  await using running = new AsyncDisposableStack();
  const board = running.adopt(await startStateboard(), (started) => started.stop());
  const environment = { TONEARM_CONNECTIONS_LIMIT: '10' };
  const starting = LocalCluster.start({
    provider: board.provider('/limit'),
    storages: [1],
    environment,
  });
  const { router } = running.adopt(await starting, (started) => started.stop());
  const connect = (): Promise<IprotoClient | undefined> =>
    IprotoClient.connect(router.port, { user: 'admin', password: COOKIE }).then(
      (client) => running.adopt(client, () => client.close()),
      () => undefined,
    );
  const taken = (await Promise.all(Array.from({ length: 12 }, connect))).filter(Boolean);
  assert.ok(taken.length > 0 && taken.length <= 10, `${taken.length} were taken`);
  for (const client of taken) client?.close();
  await waitUntil('another is taken', async () => (await connect()) !== undefined);
});
