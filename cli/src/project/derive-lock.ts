/** Derives a project's npm lock file from Tonearm's own. These functions are pure. */
import type { PackageFile } from './package-file.ts';

type Ranges = Readonly<Record<string, string>>;

interface Entry {
  readonly name?: string | undefined;
  readonly version?: string | undefined;
  readonly resolved?: string;
  readonly link?: boolean;
  readonly dependencies?: Ranges | undefined;
  readonly optionalDependencies?: Ranges;
  readonly peerDependencies?: Ranges;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
  readonly [other: string]: unknown;
}

/** The entries of a lock file, by the folder in which each package is installed. */
type Packages = Readonly<Record<string, Entry>>;

export interface LockFile {
  readonly packages: Packages;
}

/** The packages that a project has as tarballs, by name. */
export type Tarballs = Readonly<Record<string, { resolved: string; integrity: string }>>;

type Kind = 'prod' | 'dev' | 'optional' | 'peer';
type Edge = readonly [name: string, kind: Kind];

/** npm sets each flag on the packages that cannot be reached without these kinds of dependency. */
const FLAGS: Readonly<Record<string, readonly Kind[]>> = {
  dev: ['dev'],
  optional: ['optional'],
  devOptional: ['dev', 'optional'],
  peer: ['peer'],
};
/** These keys hold only in Tonearm's repository. Without `resolved`, npm uses the registry that the user has configured. */
const DROPPED = new Set(['resolved', 'devDependencies', ...Object.keys(FLAGS)]);

/**
 * Returns the part of `tested` that the project needs, with the optional packages of every platform. `npm install` adds
 * a dependency that `tested` lacks, and replaces one whose version the project does not allow.
 */
export function deriveLock(tested: LockFile, project: PackageFile, tarballs: Tarballs): LockFile {
  const { name, version, license, dependencies, devDependencies } = project;
  const all = laidOut(tested.packages, { ...dependencies, ...devDependencies }, tarballs);
  const roots = [...edges(dependencies, 'prod'), ...edges(devDependencies, 'dev')];
  const unflagged = Object.entries(FLAGS).map(
    ([flag, kinds]) => [flag, reachable(all, roots, kinds)] as const,
  );
  const root = {
    ...{ name, version, license, dependencies: sorted(dependencies) },
    ...{ devDependencies: sorted(devDependencies), engines: project['engines'] },
  };
  const packages: Record<string, Entry> = { '': root };
  for (const folder of [...reachable(all, roots, [])].sort(compare)) {
    const flags = new Map(
      unflagged.flatMap(([flag, of]) => (of.has(folder) ? [] : [[flag, true]])),
    );
    if (flags.has('dev') || flags.has('optional')) flags.delete('devOptional');
    packages[folder] = inNpmOrder({ ...all[folder], ...Object.fromEntries(flags) });
  }
  return { ...{ name, version, lockfileVersion: 3, requires: true }, packages };
}

/** Moves workspaces, and the `wanted` packages that Tonearm installs under an alias, to where a project has them. */
function laidOut(tested: Packages, wanted: Ranges, tarballs: Tarballs): Packages {
  const moves = new Map<string, string>();
  for (const [folder, { link, resolved = '', name = '', version }] of Object.entries(tested)) {
    if (link === true) moves.set(folder.slice('node_modules/'.length), resolved);
    else if (name in wanted && majorOf(wanted[name]) === majorOf(version)) moves.set(name, folder);
  }
  const entries = Object.entries(tested).map(
    ([folder, entry]) => [folder, without(entry, DROPPED)] as const,
  );
  const all: Record<string, Entry> = Object.fromEntries(entries);
  for (const [name, from] of moves) {
    const to = `node_modules/${name}`;
    for (const [folder, entry] of entries) {
      if (folder === from) all[to] = { ...without(entry, new Set(['name'])), ...tarballs[name] };
      else if (folder.startsWith(`${from}/`)) all[to + folder.slice(from.length)] = entry;
    }
  }
  // An alias that remains under a wanted name is another package, although its version may fit the range.
  const others = Object.keys(wanted)
    .map((name) => `node_modules/${name}`)
    .filter((folder) => all[folder]?.name !== undefined);
  return without(all, new Set(others));
}

function reachable(all: Packages, roots: readonly Edge[], avoided: readonly Kind[]): Set<string> {
  const targets = (from: string, given: readonly Edge[]): string[] =>
    given.flatMap(([name, kind]) =>
      avoided.includes(kind) ? [] : (locate(all, from, name) ?? []),
    );
  const found = new Set(targets('', roots));
  for (const folder of found)
    for (const target of targets(folder, edgesOf(all[folder] ?? {}))) found.add(target);
  return found;
}

function edgesOf(entry: Entry): readonly Edge[] {
  const isInstalled = ([name]: Edge): boolean =>
    entry.peerDependenciesMeta?.[name]?.optional !== true;
  return [
    ...edges(entry.dependencies, 'prod'),
    ...edges(entry.optionalDependencies, 'optional'),
    ...edges(entry.peerDependencies, 'peer').filter(isInstalled),
  ];
}

function edges(ranges: Ranges | undefined, kind: Kind): readonly Edge[] {
  return Object.keys(ranges ?? {}).map((name) => [name, kind]);
}

/** Finds a dependency as Node does, in the `node_modules` of `from` and of each folder above it. */
function locate(all: Packages, from: string, name: string): string | undefined {
  for (const parts = from.split('/').filter(Boolean); ; parts.pop()) {
    const folder = [...parts, 'node_modules', name].join('/');
    if (folder in all) return folder;
    if (parts.length === 0) return undefined;
  }
}

/** Orders the keys as npm does, so that the first `npm install` leaves the committed file unchanged. */
function inNpmOrder(entry: Entry): Entry {
  const first = ['name', 'version', 'resolved', 'integrity', 'dependencies'];
  const rank = ([key, value]: readonly [string, unknown]): number =>
    (typeof value === 'object' && !Array.isArray(value) ? first.length + 1 : 0) +
    (first.includes(key) ? first.indexOf(key) : first.length);
  return Object.fromEntries(
    Object.entries(entry).sort((a, b) => rank(a) - rank(b) || compare(a[0], b[0])),
  );
}

function sorted(ranges: Ranges | undefined): Ranges | undefined {
  return ranges && Object.fromEntries(Object.entries(ranges).sort(([a], [b]) => compare(a, b)));
}

function without<T>(
  record: Readonly<Record<string, T>>,
  keys: ReadonlySet<string>,
): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([key]) => !keys.has(key)));
}

function majorOf(range: string | undefined): string | undefined {
  return /\d+/.exec(range ?? '')?.[0];
}

function compare(a: string, b: string): number {
  return a.localeCompare(b, 'en');
}
