/**
 * Implements `tonearm up`, which runs clusters on this machine with an embedded Kubernetes. It stays in the foreground
 * until Ctrl-C, a signal, or the failure of an essential component.
 */

import { existsSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { type Console, relative } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import { LocalKubernetes } from '../embedded/local-kubernetes.ts';
import { imagesOf, lineOfRejection, type Manifest, readManifests } from '../embedded/manifests.ts';
import { ApplicationImages } from '../embedded/node/pods/images.ts';
import { StateDirectory, type StateMemory } from '../embedded/state-directory.ts';
import { findEtcd } from '../embedded/state-provider-process.ts';
import { ClusterProgress } from '../progress/cluster-progress.ts';
import type { Restoration, RestoreOptions } from './backup/restore.ts';
import { exampleCommands, exampleManifest, isExample } from './example.ts';

export interface UpOptions extends RestoreOptions {
  readonly state: string;
  readonly namespace: string;
  readonly file?: readonly string[];
  readonly app?: string;
  readonly stateboard?: boolean;
  readonly etcd?: boolean;
  readonly watch?: boolean;
  readonly portOffset?: number;
}

/**
 * Runs `tonearm up`. No instance is started until `prepared` resolves, which signals that Node's compile cache has been
 * filled for the instances to use.
 */
export async function runUp(
  options: UpOptions,
  console: Console,
  prepared: Promise<void>,
): Promise<void> {
  const files = options.file ?? [defaultManifest()];
  const given = files.flatMap((file) => readManifests(file));
  const restoration = await restorationOf(options, given);
  const manifests = restoration?.manifests ?? given;
  const state = new StateDirectory(options.state);
  state.create();
  const verdict = state.lock();
  if (verdict.kind === 'taken') {
    throw new CommandError(
      `${state.root} is in use by process ${verdict.pid}: stop it with "tonearm down", or choose another folder with --state`,
    );
  }
  try {
    if (restoration !== undefined) requireNew(state);
    const memory = planMemory(options, manifests, state.recall());
    state.remember(memory);
    await run({ options, state, memory, manifests, restoration, console, prepared });
  } finally {
    state.unlock();
  }
}

async function restorationOf(
  options: UpOptions,
  manifests: readonly Manifest[],
): Promise<Restoration | undefined> {
  const isOfRestore = (name: string): boolean =>
    name.startsWith('restore') || name === 'allowUnencrypted';
  if (!Object.keys(options).some(isOfRestore)) return undefined;
  const { prepareRestore } = await import('./backup/restore.ts');
  return prepareRestore(options, manifests);
}

function requireNew(state: StateDirectory): void {
  if (!existsSync(state.objectsFile)) return;
  throw new CommandError(
    `${relative(state.root)} already has a cluster, and a restore never overwrites data: choose a new folder with --state, or delete this one with "tonearm down --purge"`,
  );
}

interface Run {
  readonly restoration: Restoration | undefined;
  readonly options: UpOptions;
  readonly state: StateDirectory;
  readonly memory: StateMemory;
  readonly manifests: readonly Manifest[];
  readonly console: Console;
  readonly prepared: Promise<void>;
}

async function run(parts: Run): Promise<void> {
  const { options, state, memory, console } = parts;
  const ending = waitForEnd(console);
  let failure: CommandError | undefined;
  const kubernetes = await LocalKubernetes.start({
    state,
    memory,
    namespace: options.namespace,
    portOffset: options.portOffset,
    prepared: parts.prepared,
    onNotice: (notice) => console.line(`  ${notice}`),
    onFailure: (name, error) => {
      const reason = error instanceof Error ? error.message : String(error);
      failure ??= new CommandError(`${name} failed: ${reason}; see ${state.logs}/tonearm.log`);
      ending.end();
    },
  });
  ending.onImpatience = () => kubernetes.kill();
  const progress = new ClusterProgress({
    kubernetes,
    state,
    console,
    examples: (address) =>
      Object.values(memory.images).some(isExample) ? exampleCommands(address) : [],
    onBackupsExist: (cluster) => {
      failure ??= new CommandError(
        `${cluster} was not started, because it has earlier backups: set spec.bootstrap.mode to RestoreOrNew or New, and pass the manifest with -f`,
      );
      ending.end();
    },
  });
  let watcher: { close(): void } | undefined;
  try {
    progress.begin();
    applyAtStart(parts, kubernetes);
    if (options.watch === true) watcher = await watch(parts, kubernetes);
    await ending.ended;
  } finally {
    watcher?.close();
    progress.end();
    console.line();
    console.line('Stopping. The data is kept. Press Ctrl-C again to stop immediately.');
    await kubernetes.stop();
  }
  if (failure !== undefined) throw failure;
  console.line('Stopped.');
}

function applyAtStart(parts: Run, kubernetes: LocalKubernetes): void {
  const { options, memory, manifests, console } = parts;
  for (const manifest of manifests) {
    const comparison = options.file === undefined ? kubernetes.compare(manifest) : 'absent';
    if (comparison === 'absent') applyManifest(kubernetes, manifest);
    else if (comparison === 'different') console.line(`  ${differs(manifest)}`);
  }
  // The restore settings are applied in the same event loop tick as the manifests, so the operator never sees the
  // Cluster without its restore settings.
  for (const addition of parts.restoration?.additions ?? []) kubernetes.add(addition);
  if (parts.restoration !== undefined) console.line(`  ${parts.restoration.message}`);
  for (const reason of unknownImages(manifests, memory)) console.line(`  ${reason}`);
}

async function watch(parts: Run, kubernetes: LocalKubernetes): Promise<{ close(): void }> {
  const { watchApplications } = await import('../project/watch.ts');
  return watchApplications({
    kubernetes,
    folders: [...new Set(Object.values(parts.memory.images))],
    manifests: [...new Set(parts.manifests.map(({ file }) => file))],
    stateRoot: parts.state.root,
    console: parts.console,
    applyFile: (file) => {
      for (const manifest of readManifests(file)) applyManifest(kubernetes, manifest);
    },
  });
}

function applyManifest(kubernetes: LocalKubernetes, manifest: Manifest): void {
  try {
    kubernetes.apply(manifest);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const line = lineOfRejection(manifest, reason);
    const place = line === undefined ? '' : `line ${line}: `;
    throw new CommandError(`${manifest.file} was rejected: ${place}${reason}`);
  }
}

/**
 * Returns the notice for a manifest that differs from the stored object. The object may have been changed on purpose
 * with kubectl, so it is overwritten only if the user passes `-f`.
 */
function differs({ file, kind, name }: Manifest): string {
  const short = relative(file);
  return `${short} differs from the running ${kind} ${name} and was not applied: apply it with "tonearm up -f ${short}"`;
}

/**
 * Returns a warning for each container image in the manifests that has no local application folder to run in its place.
 * Without the warning, the problem would show only in the pods' status.
 */
function unknownImages(manifests: readonly Manifest[], memory: StateMemory): string[] {
  const images = new ApplicationImages(memory.images);
  return manifests.flatMap(({ kind, object }) => {
    const image = textAt(object, 'spec', 'image');
    if (kind !== 'Cluster' || image === '') return [];
    const verdict = images.resolve(image);
    return verdict.kind === 'unknown' ? [verdict.reason] : [];
  });
}

function planMemory(
  options: UpOptions,
  manifests: readonly Manifest[],
  known: StateMemory | undefined,
): StateMemory {
  return {
    formatVersion: 1,
    stateProvider: chooseProvider(options, known?.stateProvider),
    images: { ...known?.images, ...imagesOf(manifests, options.app) },
  };
}

type Provider = StateMemory['stateProvider'];

/**
 * Chooses the state provider, which is the service that records each replica set's leader: etcd or the built-in
 * stateboard. `known` is the provider that the first run in this state directory chose. Later runs must use the same
 * one, since it holds the leader records. If etcd is chosen but not installed, this throws before the choice is saved.
 */
function chooseProvider(options: UpOptions, known: Provider | undefined): Provider {
  const asked =
    options.etcd === true ? 'etcd' : options.stateboard === true ? 'stateboard' : undefined;
  if (asked !== undefined && known !== undefined && known !== asked) {
    throw new CommandError(
      `this state directory was created with ${known} as its state provider, which stores the ` +
        `leaders of its clusters: omit --${asked}, or start over after "tonearm down --purge"`,
    );
  }
  const chosen = asked ?? known ?? 'stateboard';
  if (chosen !== 'etcd' || findEtcd() !== undefined) return chosen;
  throw new CommandError(
    known === undefined
      ? 'there is no etcd on the PATH: install one, or use --stateboard'
      : 'there is no etcd on the PATH, but the clusters in this state directory store their leaders in etcd: ' +
          'install it again, or start over after "tonearm down --purge"',
  );
}

function defaultManifest(): string {
  const own = path.resolve('cluster.yaml');
  const file = existsSync(own) ? own : exampleManifest();
  if (file !== undefined) return file;
  throw new CommandError(
    'there is no cluster.yaml here: specify a manifest with "tonearm up -f FILE"',
  );
}

interface Ending {
  readonly ended: Promise<void>;
  /** Called when the user asks to stop a second time. */
  onImpatience: () => void;
  end(): void;
}

/**
 * Signals within this time count as one request to stop. Under npm a single Ctrl-C arrives twice: once from the
 * terminal, and once forwarded by npm.
 */
const ONE_REQUEST_MS = 500;

function waitForEnd(console: Console): Ending {
  let resolve: () => void = () => undefined;
  const ended = new Promise<void>((end) => {
    resolve = end;
  });
  const ending: Ending = { ended, onImpatience: () => undefined, end: resolve };
  let firstMs: number | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      firstMs ??= performance.now();
      resolve();
      if (performance.now() - firstMs < ONE_REQUEST_MS) return;
      console.line('Stopping immediately.');
      ending.onImpatience();
    });
  }
  return ending;
}
