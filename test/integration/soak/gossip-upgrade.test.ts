/** Real instances of the last release and of this tree gossip with each other. Needs the repository's history. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { INCARNATION_MAX } from '../../../runtime/src/membership/core/entry.ts';
import { encodePacket } from '../../../runtime/src/membership/core/packet.ts';
import { ReplicaSet } from '../../support/replica-set.ts';
import { waitUntil } from '../../support/wait-until.ts';

const root = path.resolve(import.meta.dirname, '../../..');
const APPLICATION = 'test/soak/fixtures/rows-application.ts';

/** The release's runtime and application, on this tree's libraries. */
function extractRelease(folder: string): string {
  const tree = path.join(folder, 'release');
  mkdirSync(path.join(tree, 'node_modules/@tonearm'), { recursive: true });
  const input = execFileSync(
    'git',
    ['archive', '0c29d7a', 'package.json', 'runtime', APPLICATION],
    {
      cwd: root,
      maxBuffer: 2 ** 28,
    },
  );
  execFileSync('tar', ['-x', '-C', tree], { input });
  symlinkSync(path.join(tree, 'runtime'), path.join(tree, 'node_modules/@tonearm/runtime'));
  symlinkSync(path.join(root, 'node_modules'), path.join(folder, 'node_modules'));
  return tree;
}

it('declares nobody dead during an upgrade and a rollback, and then ignores plain text', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-gossip-'));
  const release = extractRelease(folder);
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
      async () => {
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
      },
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
