/** `tonearm up --watch`: reloads roles when code is saved, and applies a manifest when it is. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { loopbackTarget, requiredTls } from '../commands/trust.ts';
import { type Console, relative } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import type { LocalKubernetes } from '../embedded/local-kubernetes.ts';
import { describeReload, type NamedTarget, type Reloaded, reloadInstance } from './reload.ts';
import { SourceWatcher } from './source-watcher.ts';

export interface WatchParts {
  readonly kubernetes: LocalKubernetes;
  /** Of the applications. */
  readonly folders: readonly string[];
  readonly manifests: readonly string[];
  readonly stateRoot: string;
  readonly console: Console;
  /** Throws if the file is invalid. */
  readonly applyFile: (file: string) => void;
}

const CODE = /\.([cm]?[jt]s|json)$/;
const TEST = /\.(test|spec)\.\w+$/;
const NOT_CODE = ['test', 'tmp', 'coverage', 'vendor'];
/** A starting instance may have read the file before it was saved, so it is asked again. */
const STARTING = /^no instance answers|\(STATE_FORBIDS\)$/;
const STARTING_TRIES = 10;
const STARTING_PAUSE_MS = 300;

export function watchApplications(parts: WatchParts): SourceWatcher {
  const { console, folders } = parts;
  const manifests = parts.manifests.map((file) => path.resolve(file));
  const say = (line: string): void => console.line(line.replaceAll(/^/gm, '  '));
  const isCode = (file: string): boolean =>
    CODE.test(file) && !TEST.test(file) && !manifests.includes(file);
  const onChange = async (files: readonly string[]): Promise<void> => {
    const code = files.filter(isCode);
    if (code[0] !== undefined) {
      say(`${relative(code[0])}${code.length > 1 ? ` and ${code.length - 1} more` : ''} changed.`);
      const instances = await Promise.all(instancesOf(parts.kubernetes).map(reloadPatiently));
      for (const line of describeReload(instances)) say(line);
    }
    for (const file of manifests.filter((one) => files.includes(one))) {
      parts.applyFile(file);
      say(`Applied ${relative(file)}.`);
    }
  };
  say(`Watching ${folders.map(relative).join(', ') || 'the manifest'} for changes.`);
  return new SourceWatcher({
    folders,
    files: manifests,
    excluded: [
      path.resolve(parts.stateRoot),
      ...folders.flatMap((folder) => NOT_CODE.map((name) => path.join(folder, name))),
    ],
    onChange: (files) => onChange(files).catch((error: unknown) => say((error as Error).message)),
    onProblem: say,
  });
}

async function reloadPatiently(target: NamedTarget): Promise<Reloaded> {
  for (let tries = 1; ; tries++) {
    const reloaded = await reloadInstance(target);
    if (!STARTING.test(reloaded.error ?? '')) return reloaded;
    if (tries === STARTING_TRIES)
      return { ...reloaded, error: 'It is not running yet, and loads the code when it starts.' };
    await sleep(STARTING_PAUSE_MS, undefined, { ref: false });
  }
}

function instancesOf({ store }: LocalKubernetes): readonly NamedTarget[] {
  const resource = (plural: string) => store.resource({ group: '', version: 'v1', plural });
  return store.list(resource('pods')).items.flatMap(({ metadata }) => {
    const { name, namespace = '', labels = {}, annotations = {} } = metadata;
    const cluster = labels['tonearm.dev/cluster'];
    const address = annotations['tonearm.dev/http-address'];
    const secret = store.find(resource('secrets'), { namespace, name: `${cluster ?? ''}-cookie` });
    if (address === undefined || secret === undefined) return [];
    const cookies = Buffer.from(textAt(secret, 'data', 'cookie'), 'base64').toString();
    const tls = store.find(resource('secrets'), {
      namespace,
      name: `${cluster ?? ''}-internal-tls`,
    });
    const required = requiredTls((key) =>
      Buffer.from(textAt(tls, 'data', key), 'base64').toString(),
    );
    return [{ name, ...loopbackTarget(address, cookies, required) }];
  });
}
