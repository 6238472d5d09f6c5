/** Has the leaders of several replica sets scan a space in the same way, although their schemas may differ. */
import type { SelectPlan } from '../../crud/core/select/plan-select.ts';
import { askLeader, type Leaders } from '../../failover/ask-leader.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { adminMethods, type FoundRows } from '../peer-methods.ts';
import { askSet, type SetFailure } from './ask-sets.ts';
import { commonDefinition } from './core/plan-scan.ts';
import type { Holder, PageRequest, SpaceHolders } from './space-holders.ts';

interface SetScans {
  readonly definition: SpaceDefinition;
  readonly scan: (
    holder: Holder,
    plan: SelectPlan,
    request: PageRequest,
  ) => Promise<FoundRows | SetFailure>;
}

export function scansOf(leaders: Leaders, holders: SpaceHolders['holders']): SetScans {
  const [first, ...rest] = holders;
  const { definition, unfit } = commonDefinition([
    first.local.definition,
    ...rest.map(({ local }) => local.definition),
  ]);
  const scan: SetScans['scan'] = (holder, plan, { conditions, after = null, limit }) =>
    askSet(holder, async () => {
      if (unfit.includes(holders.indexOf(holder))) throw otherSchema(definition);
      const index = plan.index.name;
      const request = { space: definition.name, conditions, after, limit, index };
      const found = await askLeader(leaders, holder.uuid, adminMethods.rows, request);
      // A leader that runs 0.6.0 chooses the index itself.
      if (found.plan.index !== index) throw otherSchema(definition);
      return found;
    });
  return { definition, scan };
}

function otherSchema({ name }: SpaceDefinition): ClusterError {
  return new ClusterError('SCHEMA_STALE', {
    message: `Space "${name}" has another schema there, as during a migration. Read that replica set alone.`,
  });
}
