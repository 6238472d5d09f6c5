/** Runs `kubectl` commands on the simulated Kubernetes. `kubectl tonearm` is the real plugin, which calls this kubectl. */
import assert from 'node:assert/strict';
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { Readable } from 'node:stream';
import { parseArgs } from 'node:util';
import { openPlugin } from '../../../../cli/src/kubectl/admin-commands.ts';
import { Kubectl } from '../../../../cli/src/kubectl/kubectl.ts';
import type { World } from '../world.ts';
import type { Kubernetes } from './kubernetes.ts';

interface Place {
  readonly world: World;
  readonly kube: Kubernetes;
}

const FIRST_LOCAL_PORT = 18_081;
/** Commands that overlap share the doubles. If the first to end removed them, the others would run the real kubectl. */
const doublesByWorld = new WeakMap<World, { commands: number; readonly remove: () => void }>();

/** Runs a command as a person would whose current namespace is another one, and who confirms every prompt. */
export async function runKubectl(place: Place, command: string): Promise<void> {
  const [program, ...words] = command.split(' ').map((word) => word.replace(/^'(.*)'$/, '$1'));
  assert.equal(program, 'kubectl', 'On Kubernetes, a printed command must use kubectl.');
  assert.match(command, / -n default( |$)/, 'The command lacks its namespace.');
  if (words[0] === 'tonearm') await runPlugin(place, words.slice(1));
  else execute(place.kube, words);
}

async function runPlugin({ world, kube }: Place, words: readonly string[]): Promise<void> {
  const line = (text = ''): void => world.time.trace(`  ${text}`);
  const { program } = openPlugin({ line, problem: line, bold: String, dim: String });
  program.hook('preAction', (_program, action) => void action.setOptionValue('yes', true));
  const doubles = doublesByWorld.get(world) ?? {
    commands: 0,
    remove: installDoubles({ world, kube }),
  };
  doublesByWorld.set(world, doubles);
  doubles.commands++;
  try {
    await program.parseAsync(words, { from: 'user' });
  } finally {
    if (--doubles.commands === 0) {
      doublesByWorld.delete(world);
      doubles.remove();
    }
  }
}

/** Returns what removes the doubles. The end of the world does that too, because a command may never end. */
function installDoubles({ world, kube }: Place): () => void {
  const forwards: (() => void)[] = [];
  const real = Object.getOwnPropertyDescriptors(Kubectl.prototype);
  Object.assign(Kubectl.prototype, {
    run: async (args: readonly string[]) => execute(kube, args),
    spawn([verb, , pod = '']: readonly string[]) {
      assert.equal(verb, 'port-forward', `The simulator has no kubectl ${verb}.`);
      const address = `127.0.0.1:${FIRST_LOCAL_PORT + forwards.length}`;
      const host = kube.hostOf(pod.replace('pod/', ''));
      const kill = world.network.forward(address, () => host && `${host.ip}:8081`);
      forwards.push(kill);
      const stdout = Readable.from([`Forwarding from ${address}\n`]);
      return { child: { stdout, kill }, ended: new Promise(() => undefined) };
    },
  });
  // Real file operations would finish outside virtual time, so the files that a command saves are only traced.
  const { mkdir, writeFile } = files;
  const trace = async (path: string): Promise<void> =>
    world.time.trace(`  The command creates ${path}.`);
  Object.assign(files, { mkdir: trace, writeFile: trace });
  syncBuiltinESMExports();
  const remove = (): void => {
    stopListening();
    Object.assign(files, { mkdir, writeFile });
    syncBuiltinESMExports();
    Object.defineProperties(Kubectl.prototype, real);
    for (const end of forwards) end();
  };
  const stopListening = world.network.kernel.onKill(remove);
  return remove;
}

const OPTIONS = {
  namespace: { type: 'string', short: 'n' },
  selector: { type: 'string', short: 'l' },
  patch: { type: 'string', short: 'p' },
  output: { type: 'string' },
  type: { type: 'string' },
  wait: { type: 'string' },
  overwrite: { type: 'boolean' },
  'ignore-not-found': { type: 'boolean' },
} as const;

/** Returns what kubectl would print with `--output=json`. */
function execute(kube: Kubernetes, args: readonly string[]): string {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [verb, ...words] = positionals;
  const pairs = words.filter((word) => /=|-$/.test(word));
  const [first = '', ...rest] = words.filter((word) => !pairs.includes(word));
  const objects = first.includes('/') ? [first, ...rest] : rest.map((name) => `${first}/${name}`);
  if (objects.length === 0) {
    assert.equal(verb, 'get', `The simulator's kubectl ${verb} needs a name.`);
    return JSON.stringify({ items: kube.list(kube.resource(first), values.selector) });
  }
  const outputs = objects.map((object) => {
    const [kind = '', name = ''] = object.split('/');
    const resource = kube.resource(kind);
    const found = kube.get(resource, name);
    if (found === undefined) return values['ignore-not-found'] ? '' : assert.fail(`No ${object}.`);
    if (verb === 'delete') kube.delete(resource, name);
    else if (verb === 'annotate') kube.patch(resource, name, annotating(pairs));
    else if (verb === 'patch') kube.patch(resource, name, JSON.parse(values.patch ?? '') as object);
    else assert.equal(verb, 'get', `The simulator has no kubectl ${verb}.`);
    return JSON.stringify(found);
  });
  return outputs.join('');
}

function annotating(pairs: readonly string[]): object {
  const entries = pairs.map((pair) => {
    const at = pair.indexOf('=');
    return [pair.slice(0, at), at < 0 ? null : pair.slice(at + 1)] as const;
  });
  return { metadata: { annotations: Object.fromEntries(entries) } };
}
