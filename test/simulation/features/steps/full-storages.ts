/** Tests a drain that the other storage cannot take, in a cluster that has no operator. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { REPLICAS_LABEL } from '../../../../runtime/src/contract/capacity/bucket-intake.ts';
import { bodyOf } from '../../../../runtime/src/testing/admin-request.ts';
import { outputOf } from '../../../support/clients/tonearm-command.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import type { SharedCluster } from '../../../support/clusters/shared-cluster.ts';
import { eventually } from '../../../support/wait-until.ts';
import { runTonearm } from '../support/tonearm-command.ts';

/** The rows take about 30 MiB, which fits two storages but not one. */
const ROWS = 500;
const ROW = { name: 'n'.repeat(60_000), department: 'd', position: 'p', salary: 1 };

/** Needs two storages with the weights 1 and 2, and 32 MiB of `memtx_memory` each. It leaves the second drained. */
export function fullStorages(shared: SharedCluster): void {
  describe('a storage that cannot take the buckets of another', () => {
    let cluster: LocalCluster;

    const rebalance = async (...args: readonly string[]): Promise<string> =>
      outputOf(await runTonearm(cluster.router, ['rebalance', ...args]));
    const send = async (method: string, url: string, body?: object): Promise<string> =>
      JSON.stringify(bodyOf(await cluster.router.request(method, url, body)));
    const remove = (index: number): Promise<string> =>
      send('POST', '/crud/delete', { space: 'employee', key: `full-${index}` });

    async function declareMembers(labels: Record<string, string>): Promise<void> {
      const { uuid } = await (await cluster.leaderOf(0)).status();
      await send('PATCH', '/admin/topology', { servers: [{ uuid, labels }] });
    }

    before(async () => {
      cluster = shared();
      await cluster.holds(100, 200);
      for (let index = 0; index < ROWS; index++)
        await send('POST', '/employee', { employee_id: `full-${index}`, ...ROW });
    });

    it('lists the largest buckets', async () => {
      const output = await rebalance('status', '--largest');
      assert.match(output, /^BUCKET +REPLICA SET +ROWS +SIZE\n(\d+ +set-\d +\d+ +\d+ kB\n){10}/m);
    });

    it('receives none, says what is missing, and keeps accepting writes', async () => {
      const missing = /the buckets do not fit set-1: about \d+ MiB are missing/;
      assert.match(await rebalance('plan', '--weight', 'set-2=0'), missing);
      await declareMembers({ [REPLICAS_LABEL]: '2' });
      await cluster.weigh(1, 0);
      await eventually('both issues are raised', async () => {
        const { issues } = await (await cluster.leaderOf(0)).status();
        assert.match(issues.map(({ topic }) => topic).join(), /buckets-do-not-fit,too-few-copies/);
      });
      const output = await rebalance('status');
      assert.match(output, missing);
      assert.match(output, /waits for set-1, which has 1 of the 2 in-sync members/);
      assert.doesNotMatch(output, /Last error/);
      await cluster.holds(100, 200);
      await send('POST', '/employee', { employee_id: `full-${ROWS}`, ...ROW });
    });

    it('receives them once rows are deleted and it declares one member', async () => {
      const kept = 200;
      for (let index = kept; index <= ROWS; index++) await remove(index);
      await eventually('only the copy is missing', async () => {
        assert.match(await send('GET', '/admin/rebalancer'), /"reason":"waits for set-1/);
      });
      await cluster.holds(100, 200);
      await declareMembers({});
      await cluster.holds(300, 0);
      assert.equal(await send('POST', '/crud/count', { space: 'employee' }), `{"value":${kept}}`);
      for (let index = 0; index < kept; index++) await remove(index);
    });
  });
}
