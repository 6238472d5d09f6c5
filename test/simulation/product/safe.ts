/**
 * Safe: no acknowledged write is lost beyond what the manual allows, every mutation and mutation job takes effect once,
 * and no read returns a value that was never written. The load and the checks of the lifecycle test decide that.
 */
import { requireMatch } from '../../lifecycle/checks/rows.ts';
import { settleAndCheck } from '../../lifecycle/phases.ts';
import type { World } from '../../lifecycle/world.ts';
import type { Check, Run } from './run.ts';

export function safe({ lifecycle }: Run): Check {
  return {
    name: 'Safe',
    async verify() {
      const { workload, shape } = lifecycle;
      await settleAndCheck(lifecycle);
      if (shape.isStalled) return;
      // Writes of unknown outcome block their keys, so a long run would run out of keys.
      if (workload.mayLoseWrites || shape.last === 'idle') await adoptContents(lifecycle);
      if (!workload.mayLoseWrites) return workload.repeatMutations();
      await workload.rates.raise();
      workload.forbidLoss();
    },
  };
}

async function adoptContents({ workload }: World): Promise<void> {
  const found = await workload.read();
  requireMatch('The cluster', workload.ledger, found, workload.cutAt(Date.now()));
  workload.ledger.adopt(found, Date.now());
}
