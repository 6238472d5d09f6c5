/** Decides what the options of a single-row call mean for one version of its space. */
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { CrudOptions } from './call-options.ts';
import { fieldNumbers, preservedFields, retiredFields } from './fields.ts';
import type { Change } from './storage-messages.ts';

export interface RowTerms {
  /** The fields of the returned row. Undefined means all. */
  readonly fields: readonly number[] | undefined;
  readonly noReturn: boolean;
  readonly preserved: readonly number[] | undefined;
  readonly retired: readonly number[] | undefined;
  readonly checkedFields: readonly string[] | undefined;
  /** Whether the router can apply all options itself, so that a plain IPROTO request to the leader does the rest. */
  readonly isPlain: boolean;
}

/** Throws if an option names a field that the space lacks. */
export function rowTermsOf(
  space: SpaceDefinition,
  change: 'get' | Change,
  options: CrudOptions,
): RowTerms {
  const { checkedFields, noReturn = false } = options;
  const preserved = preservedFields(space, change, options.knownFields);
  const retired = retiredFields(space, change, options.retiredFields);
  const isForLeader = change !== 'get' || options.mode === 'write' || !choosesInstance(options);
  return {
    fields: fieldNumbers(space, options.fields),
    noReturn: noReturn && change !== 'get',
    preserved,
    retired,
    checkedFields,
    isPlain: isForLeader && (preserved ?? retired ?? checkedFields) === undefined,
  };
}

/** Whether a read may go to a follower, or to one instance after another. */
export function choosesInstance(options: CrudOptions): boolean {
  const { preferReplica, balance, requestTimeoutMs } = options;
  return preferReplica === true || balance === true || requestTimeoutMs !== undefined;
}
