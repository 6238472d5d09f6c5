/** Chooses the platform of the images from the nodes. These functions are pure. */
import { listAt, objectAt, textAt } from '../embedded/api/json.ts';

export const ARCH_LABEL = 'kubernetes.io/arch';
/** Node's names for the architectures that Kubernetes names differently. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', ppc64: 'ppc64le' };

export interface PlatformPlan {
  /** Undefined if the build engine's default is used. */
  readonly platform?: string;
  /** The images' architecture, if some nodes have another one. */
  readonly onlyArch?: string;
  readonly note?: string;
}

export function planPlatform(
  nodes: readonly unknown[],
  cluster: unknown,
  machine: { readonly platform: string; readonly arch: string },
): PlatformPlan {
  const own = ARCHITECTURES[machine.arch] ?? machine.arch;
  const all = architecturesOf(nodes, {});
  const selected = selectorsOf(cluster).flatMap(
    (selector) => textAt(selector, ARCH_LABEL) || architecturesOf(nodes, selector),
  );
  // A node pool may have no nodes until a pod asks for one.
  const wanted = [...new Set(selected.length > 0 ? selected : all)].sort();
  const arch = wanted.includes(own) ? own : wanted[0];
  if (arch === undefined)
    return { note: `No node could be read. If the nodes are not ${own}, pass --platform.` };
  const note = `The nodes are ${wanted.join(' and ')}, and the images will run only on ${arch}. Add "${ARCH_LABEL}: ${arch}" to spec.podTemplate.spec.nodeSelector.`;
  return {
    // With a platform, `pack` installs the dependencies in the image, where the project's .npmrc is missing.
    ...(machine.platform === 'linux' && arch === own ? {} : { platform: `linux/${arch}` }),
    ...(all.some((one) => one !== arch) ? { onlyArch: arch } : {}),
    ...(wanted.length > 1 ? { note } : {}),
  };
}

function selectorsOf(cluster: unknown): readonly object[] {
  const path = ['podTemplate', 'spec', 'nodeSelector'];
  return listAt(cluster, 'spec', 'replicaSets').map((template) => ({
    ...objectAt(cluster, 'spec', ...path),
    ...objectAt(template, ...path),
  }));
}

function architecturesOf(nodes: readonly unknown[], selector: object): readonly string[] {
  const required = Object.entries({ 'kubernetes.io/os': 'linux', ...selector });
  return nodes
    .map((node) => objectAt(node, 'metadata', 'labels'))
    .filter((labels) => required.every(([name, value]) => labels[name] === value))
    .flatMap((labels) => textAt(labels, ARCH_LABEL) || []);
}
