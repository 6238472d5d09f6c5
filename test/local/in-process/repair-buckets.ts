/** Tests `tonearm repair buckets` over the real admin routes, with two replica sets in this process. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { type BucketsOptions, repairBuckets } from '../../../cli/src/commands/repair.ts';
import type { AdminApi } from '../../../runtime/src/admin/admin-service.ts';
import { COOKIE_HOLDER } from '../../../runtime/src/auth/core/identity.ts';
import { buildHttpApp } from '../../../runtime/src/server/http/http-app.ts';
import { changeBuckets } from '../../../runtime/src/sharding/buckets/bucket-storage.ts';
import {
  type GroupKeeper,
  type RebalancerApiOptions,
  rebalancerApi,
} from '../../../runtime/src/sharding/rebalancer/rebalancer-api.ts';
import { failureLog } from '../../../runtime/src/test-doubles/failure-log.ts';
import { adminRoutes } from '../../../runtime/src/test-doubles/protocol/admin-routes.ts';
import { typedCalls } from '../../../runtime/src/test-doubles/protocol/typed-calls.ts';
import { MovingBuckets } from '../../../runtime/src/test-doubles/storages/moving-buckets.ts';

function adminOf(world: MovingBuckets): AdminApi {
  const ask: GroupKeeper['survey']['ask'] = async () =>
    [world.a, world.b].map(({ uuid, leader }) => {
      const buckets = leader.buckets.view();
      return { uuid, name: uuid.slice(-1), weight: 1, isLocked: false, buckets };
    });
  const survey: GroupKeeper['survey'] = {
    ask,
    askCosts: async (observed) => observed,
    askWithIntake: ask,
    call: typedCalls((uuid, method, body) => world.passing(world.setOf(uuid).ask(method, body))),
  };
  const groups = { groups: () => ({ default: {} }) } as unknown as RebalancerApiOptions['groups'];
  const rebalancer = (): GroupKeeper => ({
    survey,
    chosenFor: () => undefined,
    balanceOf: () => 'size',
  });
  return {
    rebalancer: rebalancerApi({ rebalancer, groups, clock: { sleep: async () => undefined } }),
  } as AdminApi;
}

it('tonearm repair buckets saves the rows of a copy, and only then drops it', async (context) => {
  const world = await new MovingBuckets().start();
  const row = { id: 7, status: 'active', generation: 1, peer: null, transfer: null } as const;
  await changeBuckets(world.b.storage, [7], () => row);
  await world.b.storage.write((changes) => changes.insert('rows', [2n ** 63n, 7, 'only on b']));
  const app = await buildHttpApp({
    failures: failureLog(),
    identify: () => COOKIE_HOLDER,
    guarded: [adminRoutes(adminOf(world))],
    open: [],
    application: [],
  });
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-repair-'));
  context.after(async () => {
    world.end();
    await app.close();
    rmSync(folder, { recursive: true });
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const cookieFile = path.join(folder, 'cookie');
  writeFileSync(cookieFile, 'cookie');
  const run = async (more: Partial<BucketsOptions>): Promise<string> => {
    const lines: string[] = [];
    const line = (text = ''): void => void lines.push(text);
    const options = { url, cookieFile, state: folder, group: 'default', output: 'table' } as const;
    await repairBuckets(
      { ...options, ...more },
      { line, problem: line, bold: String, dim: String },
    );
    return lines.join('\n');
  };

  assert.match(await run({}), /^7 +a, b$/m);
  const save = path.join(folder, 'rows');
  await assert.rejects(run({ keep: 'a' }), /--keep and --save together/);
  await assert.rejects(run({ keep: 'c', save }), /Choose from a, b/);
  await assert.rejects(run({ keep: 'a', save: cookieFile }), /EEXIST/);
  assert.equal(world.b.storage.buckets.statusOf(7), 'active');

  assert.partialDeepStrictEqual(JSON.parse(await run({ keep: 'a', save, output: 'json' })), {
    dropped: [{ bucketId: 7, replicaSet: 'b', rowCount: 1 }],
  });
  const [file = ''] = readdirSync(save);
  assert.partialDeepStrictEqual(JSON.parse(readFileSync(path.join(save, file), 'utf8')), {
    spaces: { rows: [['9223372036854775808', 7, 'only on b']] },
  });
  assert.match(await run({}), /^No bucket of default has more than one owner/);
});
