/** The replica sets that have a space, and the pages of rows that are read from them. */
import { ClusterError } from '../../foundation/errors.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { FoundRows, LocalSpace } from '../peer-methods.ts';
import type { SetFailure } from './ask-sets.ts';

/** A space as the leader of one replica set reports it. */
export interface Holder {
  readonly uuid: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly vshardGroup: string;
  readonly local: LocalSpace;
}

export interface SpaceHolders {
  /** The replica sets that have the space, in the order of `compareNames`. */
  readonly holders: readonly [Holder, ...Holder[]];
  /** The replica sets that may have the space too, but did not respond. */
  readonly failures: readonly SetFailure[];
  /** Whether a page may lack rows, if it says so. Otherwise the read fails. */
  readonly allowPartial: boolean;
}

export interface PageRequest {
  /** The conditions, in crud's format. */
  readonly conditions: unknown;
  readonly after: Uint8Array | undefined;
  readonly limit: number;
  readonly fullscan: boolean;
}

export interface Page extends Omit<FoundRows, 'cover'> {
  readonly failures?: readonly SetFailure[];
  readonly warning?: string;
  /** The name of each row's replica set. */
  readonly rowSets?: readonly string[];
}

export interface SpaceReading {
  readonly definition: SpaceDefinition;
  readonly read: (request: PageRequest) => Promise<Page>;
}

export function badCursor(): ClusterError {
  const message = 'after: must be the "next" of the previous page';
  return new ClusterError('REQUEST_INVALID', { field: 'after', message });
}

/** Orders the names of replica sets, with `storage-2` before `storage-10`. */
export function compareNames(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}

/** Returns the vshard group that shares the rows of a space, or null if each replica set has its own. */
export function groupOf({ local, vshardGroup }: Holder): string | null {
  return local.shardingKey !== null || local.definition.isReference === true ? vshardGroup : null;
}

/** Returns the copy of a reference space that lacks the fewest writes. */
export function newestCopy(holders: readonly [Holder, ...Holder[]]): Holder {
  const versionOf = ({ local }: Holder): number => local.referenceVersion ?? 0;
  return holders.reduce((best, one) => (versionOf(one) > versionOf(best) ? one : best));
}
