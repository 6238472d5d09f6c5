/** Tests `tonearm rebalance` as a user runs it. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import {
  type RebalancerOverview,
  rebalancePreviewSchema,
  rebalancerOverviewSchema,
} from '@tonearm/runtime/internal/contract';
import { bodyOf } from '../../../../runtime/src/testing/admin-request.ts';
import { type CommandAnswer, outputOf } from '../../../support/clients/tonearm-command.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import type { SharedCluster } from '../../../support/clusters/shared-cluster.ts';
import { eventually } from '../../../support/wait-until.ts';
import { runTonearm } from '../support/tonearm-command.ts';

export function rebalanceCommand(shared: SharedCluster): void {
  describe('tonearm rebalance', () => {
    let cluster: LocalCluster;

    before(() => {
      cluster = shared();
    });

    const tonearm = (args: readonly string[]): Promise<CommandAnswer> =>
      runTonearm(cluster.router, ['rebalance', ...args]);

    async function group(): Promise<RebalancerOverview['groups'][number] | undefined> {
      const answer = await cluster.router.request('GET', '/admin/rebalancer');
      return rebalancerOverviewSchema.parse(bodyOf(answer)).groups[0];
    }

    async function status(): Promise<string> {
      return outputOf(await tonearm(['status']));
    }

    async function stateIs(state: string): Promise<void> {
      await cluster.wait(`the command reports the group as ${state}`, async () => {
        const output = outputOf(await tonearm(['status', '-o', 'json']));
        return rebalancerOverviewSchema.parse(JSON.parse(output)).groups[0]?.view?.state === state;
      });
    }

    async function countsAre(...wanted: readonly number[]): Promise<void> {
      await cluster.wait(
        `buckets are ${wanted.join()}`,
        async () =>
          (await group())?.replicaSets.map(({ buckets }) => buckets).join() === wanted.join(),
      );
    }

    it("shows each replica set's buckets, and which instance rebalances them", async () => {
      await stateIs('balanced');
      await eventually('the status shows the balance', async () => {
        const output = await status();
        assert.match(
          output,
          /^Group +default, 300 buckets\nState +balanced\nBalanced by +buckets, until .*\nRebalancer +set-1\n/,
        );
        assert.match(output, /^set-2 +1 +150 +150 +0 B +0 B +\S/m);
      });
    });

    it('shows what would move with other weights, and moves nothing', async () => {
      const { output, problems } = await tonearm(['plan', '--weight', 'set-2=2']);
      assert.match(output, /^set-1 +set-2 +50 +[\d.]+ \w+$/m, problems);
      const unknown = await tonearm(['plan', '--weight', 'set-9=1']);
      assert.match(
        unknown.problems,
        /no replica set "set-9" .* it has set-1, set-2\. \(NOT_FOUND\)/i,
      );
      const json = await tonearm(['plan', '--weight', 'set-2=0', '-o', 'json']);
      const preview = rebalancePreviewSchema.parse(JSON.parse(json.output));
      assert.deepEqual(
        preview.replicaSets.map(({ then }) => then),
        [300, 0],
      );
      await countsAre(150, 150);
    });

    it('pins buckets, and lets them move again', async () => {
      const pinned = await tonearm(['pin', '1', '300']);
      assert.equal(pinned.output, 'Buckets 1, 300 of group default are pinned.\n', pinned.problems);
      await eventually('the status shows the pins', async () => {
        assert.match(await status(), /^set-1 .* \(1 pinned\) .*\nset-2 .* \(1 pinned\)/m);
      });
      const json = await tonearm(['unpin', '1', '300', '-o', 'json']);
      const answer: unknown = JSON.parse(json.output);
      assert.deepEqual(answer, { group: 'default', buckets: [1, 300], isPinned: false });
      await eventually('the status shows no pin', async () => {
        assert.doesNotMatch(await status(), /pinned/);
      });
      await tonearm(['pin', '7']);
      const all = await tonearm(['unpin']);
      assert.equal(all.output, 'Buckets 7 of group default are unpinned.\n', all.problems);
      assert.equal((await tonearm(['unpin'])).output, 'No bucket of default is pinned.\n');
      const stranger = await tonearm(['pin', '301']);
      assert.match(stranger.problems, /no bucket 301: group "default" has 300/);
      assert.match((await tonearm(['pin', 'x'])).problems, /must be a positive integer/);
    });

    it('stays paused when weights change, and resumes', async () => {
      const paused = await tonearm(['pause']);
      assert.match(
        paused.output,
        /^Rebalancing of default is paused\. No new bucket transfers start until/,
      );
      await cluster.weigh(1, 2);
      await stateIs('paused');
      await countsAre(150, 150);
      const resumed = await tonearm(['resume']);
      assert.equal(resumed.output, 'Rebalancing of default is resumed.\n');
      await countsAre(100, 200);
    });
  });
}
