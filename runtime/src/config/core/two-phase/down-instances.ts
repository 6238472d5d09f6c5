/** Explains why a change of the cluster config cannot proceed while some of its participants are down. */

import type { PrepareRequest, Refusal } from '../../../contract/two-phase.ts';
import type { PlannedChange } from '../plan-change.ts';
import { disableCommand } from '../topology/names.ts';

/**
 * Returns the refusal for a change that needs the instances in `down`, or undefined if the change may leave them out,
 * for example because it expels them.
 *
 * @param without The same change, planned without the instances in `down`.
 */
export function refuseDown(
  { change }: PrepareRequest,
  down: readonly string[],
  without: PlannedChange,
): Refusal | undefined {
  if (change.authority === 'participants')
    return without.kind === 'refused' ? without.refusal : undefined;
  const [is, it] = down.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const message = `The change cannot begin: ${down.join(', ')} ${is} down. Start ${it}, or run ${disableCommand(down)}, and try again. Nothing was changed.`;
  return { code: 'CONFIG_ABORTED', message };
}
