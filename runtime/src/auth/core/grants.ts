/** The spaces and functions that a login may use. Grants are checked on every request, so the results for wildcards are precomputed. */

import type { GrantLists } from '../../contract/security/database-users.ts';
import { errorNumber } from '../../foundation/error-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import { rulesOf } from '../../storage/core/spaces/own-spaces.ts';

/**
 * The kind of access that a request needs to a space. `change` is for update and delete, which need both the read and
 * the write grant because they return the stored row.
 */
export type SpaceAccess = 'read' | 'write' | 'change';

export function accessOfRequest(type: number): SpaceAccess {
  if (type === requestType.SELECT) return 'read';
  return type === requestType.UPDATE || type === requestType.DELETE ? 'change' : 'write';
}

/**
 * Matches the names of the runtime's built-in functions. The execute grant `*` does not cover them, because they can
 * change the schema and settings.
 */
const BUILT_IN_FUNCTION = /^(box|cartridge|crud|ddl|vshard)\.(?!roles\.)/;
/** `*` does not cover these either. The first two change the cluster config, and jobs are internal unless granted. */
const QUEUE_FUNCTION = /^(queue\.create_tube$|queue\.tube\..+:drop$|tonearm\.jobs\.)/;

/** The execute grant for a change stream is its name with this prefix. */
const STREAM_GRANT = 'tonearm.stream.';

/**
 * The system spaces that hold what mutations have returned to their callers, which may be a secret that no row contains.
 * Only admins read them, and grants that name them.
 */
export function holdsResults(space: string): boolean {
  return rulesOf(space).reveals === 'results';
}

/**
 * The system spaces that hold results, the inputs of jobs, the tasks of tubes and the events of streams. The read grant `*`
 * does not cover them, because it would bypass the grants for those.
 */
function holdsPayloads(space: string): boolean {
  const { reveals } = rulesOf(space);
  return reveals === 'payloads' || reveals === 'results';
}

/** Returns the space that a total sums, or undefined for any other name. A space may have a dot in its name too. */
export type SourceOf = (name: string) => string | undefined;

export class Grants {
  /** True only for the cluster's own user, whose requests need no check of their space. */
  readonly hasAllSpaces: boolean;
  readonly #readsAll: boolean;
  readonly #writesAll: boolean;
  readonly #read: ReadonlySet<string>;
  readonly #write: ReadonlySet<string>;
  readonly #execute: ReadonlySet<string>;
  readonly #sourceOf: SourceOf | undefined;

  constructor(
    { read = [], write = [], execute = [] }: Partial<GrantLists>,
    hasAllSpaces = false,
    sourceOf?: SourceOf,
  ) {
    this.#sourceOf = sourceOf;
    this.#read = new Set(read);
    this.#write = new Set(write);
    this.#execute = new Set(execute);
    this.#readsAll = this.#read.has('*');
    this.#writesAll = this.#write.has('*');
    this.hasAllSpaces = hasAllSpaces;
  }

  /** Returns the grant that is missing, if any. The read grant for a space covers its totals. */
  lacks(access: SpaceAccess, space: string): 'Read' | 'Write' | undefined {
    if (this.hasAllSpaces) return undefined;
    if (access !== 'read' && !this.#writesAll && !this.#write.has(space)) return 'Write';
    if (access === 'write' || (this.#readsAll && !holdsPayloads(space))) return undefined;
    if (this.#read.has(space)) return undefined;
    const source = this.#sourceOf?.(space);
    return source !== undefined && this.#read.has(source) ? undefined : 'Read';
  }

  /** The grant `*` does not cover streams, because a consumer sees whole rows and deletes the events that it acknowledges. */
  mayConsume(stream: string): boolean {
    return this.#execute.has(STREAM_GRANT + stream) || this.#execute.has(`${STREAM_GRANT}*`);
  }

  /** The grants as they were given. */
  get lists(): GrantLists {
    return { read: [...this.#read], write: [...this.#write], execute: [...this.#execute] };
  }

  mayRead(space: string): boolean {
    return this.lacks('read', space) === undefined;
  }

  /** A login sees the name and the definition only of a space that it may read or write. */
  mayUse(space: string): boolean {
    return this.mayRead(space) || this.lacks('write', space) === undefined;
  }

  mayExecute(name: string): boolean {
    const execute = this.#execute;
    if (execute.has(name) || execute.has(`${name.slice(0, name.lastIndexOf('.') + 1)}*`))
      return true;
    if (name.startsWith('tonearm.jobs.') && execute.has('tonearm.jobs.*')) return true;
    // The grant `queue.tube.mail.*` covers the methods of that tube, such as `queue.tube.mail:put`.
    if (name.startsWith('queue.tube.') && execute.has(name.replace(/:\w+$/, '.*'))) return true;
    return execute.has('*') && !BUILT_IN_FUNCTION.test(name) && !QUEUE_FUNCTION.test(name);
  }
}

export const NO_GRANTS = new Grants({});

/** Stored lists stay the same object until the config changes, so they are compiled once for all their logins. */
export class GrantCache {
  readonly #compiled = new WeakMap<object, Grants>();
  readonly #sourceOf: SourceOf | undefined;

  constructor(sourceOf?: SourceOf) {
    this.#sourceOf = sourceOf;
  }

  of(lists: Partial<GrantLists>): Grants {
    const grants = this.#compiled.get(lists) ?? new Grants(lists, false, this.#sourceOf);
    this.#compiled.set(lists, grants);
    return grants;
  }
}

/** A caller who has grants. */
export interface Grantee {
  readonly name: string;
  /** The user's current grants, so that a change also applies to open connections. */
  readonly grants: Grants;
}

export function requireSpace({ name, grants }: Grantee, access: SpaceAccess, space: string): void {
  const missing = grants.lacks(access, space);
  if (missing !== undefined) throw accessDenied(missing, `space '${space}'`, name);
}

export function requireVisibleSpace(user: Grantee, space: string): void {
  if (!user.grants.mayUse(space)) requireSpace(user, 'read', space);
}

export function executeDenied(fn: string, user: string): ClusterError {
  return accessDenied('Execute', `function '${fn}'`, user);
}

export function consumeDenied(stream: string, user: string): ClusterError {
  return accessDenied('Execute', `'${STREAM_GRANT}${stream}'`, user);
}

/** Builds an "access denied" error with the same error number and message as Tarantool's. */
function accessDenied(what: string, object: string, user: string): ClusterError {
  return new ClusterError('UNAUTHORIZED', {
    message: `${what} access to ${object} is denied for user '${user}'`,
    protocolNumber: errorNumber.ACCESS_DENIED,
  });
}
