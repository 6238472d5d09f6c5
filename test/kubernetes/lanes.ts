/**
 * Divides the test files among Kubernetes clusters. A lane is one cluster and the files that run on it in order. Lanes
 * run in parallel, because their tests mostly wait, and one lane's faults cannot affect another's cluster.
 */
import { globSync } from 'node:fs';

export interface Lane {
  readonly name: string;
  readonly nodes: number;
  /** The lane's test files, relative to `test/kubernetes`. */
  readonly files: readonly string[];
}

/**
 * A file belongs to the first lane that matches it, and a lane runs its files in alphabetical order. CI runs the first
 * three lanes. The first should take about as long as the other two together, because two cores run two at a time.
 */
const lanes = [
  { name: 'deploy', nodes: 1, pattern: /^(app|charts)-/ },
  { name: 'production', nodes: 3, pattern: /^(production|repair|restore)\./ },
  { name: 'employees', nodes: 1, pattern: /^(?!soak\/)/ },
  { name: 'operator', nodes: 1, pattern: /^soak\/operator-killed/ },
  { name: 'sites', nodes: 1, pattern: /^soak\/second-site/ },
  { name: 'tls', nodes: 1, pattern: /^soak\/tls/ },
  { name: 'lifecycle', nodes: 1, pattern: /^soak\/(idle|lost-namespace|recreated)/ },
  { name: 'example', nodes: 1, pattern: /^soak\/example-deploy/ },
  { name: 'harness', nodes: 1, pattern: /^soak\/harness/ },
  { name: 'recovery', nodes: 3, pattern: /^soak\/recovery/ },
  { name: 'reinstall', nodes: 3, pattern: /^soak\/reinstalled/ },
  { name: 'capacity', nodes: 3, pattern: /^soak\/capacity/ },
  { name: 'volumes', nodes: 4, pattern: /^soak\/volume-moves/ },
  { name: 'scenarios', nodes: 3, pattern: /^soak\// },
] as const;

/**
 * Groups the test files into lanes. If `only` is not empty, a file's path must contain one of its strings. Files in
 * `soak/` are included only in a soak run.
 */
export function planLanes(only: readonly string[], isSoak: boolean): readonly Lane[] {
  const files = globSync('**/*.test.ts', { cwd: import.meta.dirname })
    .filter((file) => isSoak || !file.startsWith('soak/'))
    .filter((file) => only.length === 0 || only.some((text) => file.includes(text)))
    .sort();
  const laneOf = (file: string) => lanes.find(({ pattern }) => pattern.test(file));
  return lanes
    .map((lane) => ({
      name: lane.name,
      nodes: lane.nodes,
      files: files.filter((file) => laneOf(file) === lane),
    }))
    .filter((lane) => lane.files.length > 0);
}
