/**
 * What the API server or an instance has refused is told in the conditions, in its own words, and holds up nothing else.
 *
 * A refused write is not repeated in every round: the answer would be the same until the spec changes, or the policy,
 * the quota or the storage class that was against it, which are tried again from time to time.
 */
import { hashJson } from '@tonearm/runtime/config';
import { toJson } from './config-draft.ts';
import { hashIntent } from './diff/needs-apply.ts';
import type { ClusterSnapshot, RefusedAction } from './snapshot.ts';
import type { Action, Verdict } from './verdict.ts';

/** The same for what would be the same request. */
export function identifyAction(action: Action): string {
  // Each attempt has new keys.
  if (action.kind === 'write-secret') return `secrets/${action.name}`;
  if (action.kind !== 'apply') return hashJson(toJson(action));
  return `${action.resource}/${action.intent.metadata.name}/${hashIntent(action.intent)}`;
}

export interface Withheld {
  readonly verdicts: readonly Verdict[];
  /** Refused before, and due to be tried again: no news until the outcome is another one. */
  readonly retries: readonly Action[];
}

export function withholdRefused(
  { refusedActions }: Pick<ClusterSnapshot, 'refusedActions'>,
  verdicts: readonly Verdict[],
): Withheld {
  const retries: Action[] = [];
  const refusalOf = (action: Action): RefusedAction | undefined =>
    refusedActions.find((refused) => refused.action === identifyAction(action));
  const told = verdicts.flatMap((verdict): readonly Verdict[] => {
    if (verdict.kind !== 'act') return [verdict];
    const refused = verdict.actions.flatMap((action) => refusalOf(action) ?? []);
    const [first] = refused;
    if (first === undefined) return [verdict];
    const message = refused.map((one) => one.message).join(' ');
    // Instances are asked again at once: they refuse for what passes by itself.
    if (first.by === 'instance') return [{ ...verdict, message: `${verdict.message} ${message}` }];
    const actions = verdict.actions.filter((action) => refusalOf(action) === undefined);
    retries.push(...verdict.actions.filter((action) => refusalOf(action)?.again === true));
    const refusal: Verdict = { kind: 'refuse', reason: 'ApplyRefused', message };
    return actions.length === 0 ? [refusal] : [refusal, { ...verdict, actions }];
  });
  return { verdicts: told, retries };
}
