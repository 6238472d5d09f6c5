/** Decides from the kubeconfig where `tonearm deploy` deploys to, and how images get there. These functions are pure. */
import { CommandError } from '../command-error.ts';
import { listAt, textAt } from '../embedded/api/json.ts';
import type { Manifest } from '../embedded/manifests.ts';
import type { DeployOptions } from './deploy-options.ts';

export interface Loader {
  readonly program: 'kind' | 'k3d' | 'minikube';
  /** The name by which the program knows the cluster. */
  readonly cluster: string;
}

export interface Destination {
  readonly context: string;
  readonly server: string;
  readonly namespace: string;
  readonly isLocal: boolean;
  /** The prefix of the images' names. */
  readonly registry: string;
  /** Undefined if the images are pushed to the registry. */
  readonly loader: Loader | undefined;
}

const USAGE = 2;
const THIS_MACHINE = ['127.0.0.1', '0.0.0.0', '[::1]', 'localhost', 'host.docker.internal'];
const REGISTRY = /^[A-Za-z\d][A-Za-z\d.-]*(:\d+)?(\/[a-z\d]+([._-]+[a-z\d]+)*)*$/;

/** `config` is the output of `kubectl config view --minify`, which has one context and its cluster. */
export function destinationOf(
  config: unknown,
  manifests: readonly Manifest[],
  options: Pick<DeployOptions, 'namespace' | 'registry'>,
): Destination {
  const [[context], [cluster]] = [listAt(config, 'contexts'), listAt(config, 'clusters')];
  const [name, server] = [textAt(context, 'name'), textAt(cluster, 'cluster', 'server')];
  if (name === 'tonearm' && server.startsWith('http://127.0.0.1:'))
    throw new CommandError('this is the kubeconfig of "tonearm up": run "unset KUBECONFIG"', USAGE);
  const loader = loaderOf(cluster);
  const registry = options.registry === undefined ? undefined : readRegistry(options.registry);
  if (registry === undefined && loader === undefined) {
    throw new CommandError(
      `the context ${name} is not one of kind, minikube or k3d: pass --registry with a registry that its nodes can pull from`,
      USAGE,
    );
  }
  const usual = textAt(context, 'context', 'namespace') || 'default';
  return {
    context: name,
    server,
    namespace: namespaceOf(manifests, options.namespace) ?? usual,
    isLocal: isLocal(loader, server),
    registry: registry ?? 'localhost',
    loader: registry === undefined ? loader : undefined,
  };
}

function readRegistry(given: string): string {
  const registry = given.replace(/\/$/, '');
  if (!REGISTRY.test(registry)) {
    throw new CommandError(
      `--registry must be like registry.example.com/team, with a lower-case path and no scheme, not "${registry}"`,
      USAGE,
    );
  }
  return registry;
}

/** A loopback address alone proves nothing, because it may be a tunnel to a production cluster. */
function isLocal(loader: Loader | undefined, server: string): boolean {
  if (loader === undefined) return false;
  return loader.program === 'minikube' || THIS_MACHINE.includes(URL.parse(server)?.hostname ?? '');
}

/** The name of the kubeconfig's cluster is used, because users often rename contexts. */
function loaderOf(entry: unknown): Loader | undefined {
  const name = textAt(entry, 'name');
  const isMinikube = listAt(entry, 'cluster', 'extensions').some(
    (one) => textAt(one, 'extension', 'provider') === 'minikube.sigs.k8s.io',
  );
  if (isMinikube) return { program: 'minikube', cluster: name };
  const program = (['kind', 'k3d'] as const).find((one) => name.startsWith(`${one}-`));
  return program && { program, cluster: name.slice(program.length + 1) };
}

function namespaceOf(
  manifests: readonly Manifest[],
  given: string | undefined,
): string | undefined {
  const named = manifests.filter(({ namespace }) => namespace !== '');
  const wanted = given ?? named[0]?.namespace;
  if (wanted !== undefined && !/^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/.test(wanted)) {
    const field = given === undefined ? 'metadata.namespace' : '--namespace';
    throw new CommandError(`${field} must have 1 to 63 lower-case letters, digits and "-"`, USAGE);
  }
  const other = named.find(({ namespace }) => namespace !== wanted);
  if (other === undefined) return wanted;
  throw new CommandError(
    `${other.file}: metadata.namespace of ${other.kind} ${other.name} is ${other.namespace}: remove it to deploy to ${wanted}`,
    USAGE,
  );
}
