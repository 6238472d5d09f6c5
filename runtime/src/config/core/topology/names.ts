/**
 * Maps the UUIDs of instances and replica sets to their names. Messages use names, because those are what users see in
 * the topology and in `kubectl`.
 */
import type { Topology } from '../../../contract/cluster-config.ts';

/** Returns the text by which a message refers to the instance or replica set with this UUID. */
export type NameOf = (uuid: string) => string;

/** Options of a service that names instances or replica sets in its messages, but has no topology of its own. */
export interface Naming {
  /** Maps a UUID to the name that messages show. By default, messages show the UUID. */
  readonly nameOf?: NameOf | undefined;
}

/**
 * Returns a function that maps a UUID to its name in the first topology that has one. The UUID is appended if another
 * instance or replica set has the same name, and is used alone if no name is known, as for an expelled instance.
 */
export function nameIn(...topologies: readonly (Topology | undefined)[]): NameOf {
  return (uuid) => {
    for (const topology of topologies) {
      const name = topology && namesOf(topology).get(uuid);
      if (name !== undefined) return name;
    }
    return uuid;
  };
}

/**
 * Replaces each UUID in `message` with its name. A UUID in parentheses is kept, because it already follows a name, as
 * in `storage-0 (UUID)`.
 */
export function replaceUuids(message: string, nameOf: NameOf): string {
  return message.replaceAll(UUID_IN_TEXT, (match) =>
    match.startsWith('(') ? match : nameOf(match),
  );
}

const UUID = '[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}';
const UUID_IN_TEXT = new RegExp(`\\(${UUID}\\)|${UUID}`, 'g');

/**
 * A cache of each topology's names by UUID. Names are looked up often, because a router builds an error message for
 * every call that waits for a leader.
 */
const cache = new WeakMap<Topology, ReadonlyMap<string, string>>();

function namesOf(topology: Topology): ReadonlyMap<string, string> {
  const known = cache.get(topology);
  if (known !== undefined) return known;
  const names = new Map<string, string>();
  for (const section of [topology.servers, topology.replicasets]) {
    for (const [alias, uuids] of Map.groupBy(Object.keys(section), (uuid) =>
      aliasIn(topology, uuid),
    )) {
      if (alias === undefined) continue;
      for (const uuid of uuids) names.set(uuid, uuids.length > 1 ? `${alias} (${uuid})` : alias);
    }
  }
  cache.set(topology, names);
  return names;
}

/**
 * Returns a function that formats a UUID as "name (UUID)". Use it if the reader needs the UUID to fix the problem, or
 * if the message may still be shown after a new instance has reused the name.
 */
export function nameAndUuidIn(topology: Topology): NameOf {
  return (uuid) => {
    const alias = aliasIn(topology, uuid);
    return alias === undefined ? uuid : `${alias} (${uuid})`;
  };
}

export function aliasIn(topology: Topology | undefined, uuid: string): string | undefined {
  const found = topology?.servers[uuid] ?? topology?.replicasets[uuid];
  return typeof found === 'object' && found.alias !== '' ? found.alias : undefined;
}

/** Returns the command that disables the instances with these names, which are results of `nameIn`. */
export function disableCommand(names: readonly string[]): string {
  const words = names.map((name) => {
    const word = new RegExp(`\\((${UUID})\\)$`).exec(name)?.[1] ?? name;
    return /^[\w.-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
  });
  return `"tonearm repair disable ${words.join(' ')}"`;
}
