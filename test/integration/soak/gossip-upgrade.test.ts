/** Tests gossip between real instances of 0.1.0 and of this tree. It needs the repository's history. */
import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { INCARNATION_MAX } from '../../../runtime/src/membership/core/entry.ts';
import { encodePacket } from '../../../runtime/src/membership/core/packet.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { extractRuntime } from '../../support/released-runtime.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';

const root = path.resolve(import.meta.dirname, '../../..');
const APPLICATION = 'test/soak/fixtures/rows-application.ts';

it('declares no instance dead during an upgrade and a rollback, and then ignores plaintext gossip', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-gossip-'));
  const release = extractRuntime('0c29d7a', folder, [APPLICATION]);
  const application = path.join(folder, 'main.ts');
  const use = (tree: string): void => {
    rmSync(application, { force: true });
    symlinkSync(path.join(tree, APPLICATION), application);
  };
  use(release);
  const failover = { mode: 'eventual' };
  const set = await ReplicaSet.start({ instances: 3, application, role: 'soak.rows', failover });
  t.after(async () => {
    await set.stop();
    rmSync(folder, { recursive: true });
  });
  const { instances } = set;
  const agreed = () =>
    waitUntil(
      'every instance has had a response from every other',
      despite(NOT_SERVING, async () => {
        const views = await Promise.all(instances.map((instance) => instance.status()));
        return views.every(({ uri: own, membership }) =>
          membership.every(
            ({ uri, status, state, incarnation, clockDeltaMs }) =>
              status === 'alive' &&
              state === 'RolesConfigured' &&
              Math.floor(incarnation / 2 ** 24) ===
                views.find((one) => one.uri === uri)?.incarnation &&
              (uri === own || clockDeltaMs !== null),
          ),
        );
      }),
      60_000,
    );
  await agreed();
  const [first, second, third] = instances;
  assert.ok(first && second && third);
  for (const [instance, tree] of [
    [first, root],
    [second, root],
    [third, root],
    [second, release],
    [second, root],
  ] as const) {
    await instance.stop();
    use(tree);
    instance.start();
    await agreed();
    await set.settled();
  }
  assert.match(first.log(), /runs version 0\.1\.0/);

  const { clusterUuid: cluster, uri } = await second.status();
  const from = { uri, status: 'dead', incarnation: INCARNATION_MAX, payload: {} } as const;
  const head = {
    cluster,
    kind: 'ping',
    sequence: 1,
    hops: 0,
    wallMs: 0,
    from,
    to: undefined,
  } as const;
  const socket = createSocket('udp4');
  t.after(() => socket.close());
  socket.on('message', () => assert.fail('plain text was answered'));
  socket.bind(0, '127.0.0.1');
  await once(socket, 'listening');
  for (const { port } of instances) socket.send(encodePacket(head, []).bytes, port, '127.0.0.1');
  await third.stop();
  third.start();
  await agreed();
  for (const instance of instances) assert.doesNotMatch(instance.log(), /"status":"dead"/);
});
