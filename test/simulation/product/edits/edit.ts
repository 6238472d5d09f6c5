/** The step `edit:replicas=1,pods=crash` changes one or two things in the manifest, whatever the cluster is doing. */
import { EVOLVING, SCALING } from '../../../lifecycle/expected-errors.ts';
import type { Shape } from '../../../lifecycle/shape.ts';
import type { Step } from '../../../lifecycle/step.ts';
import { withSpec } from '../../../lifecycle/steps/site.ts';
import type { World } from '../../../lifecycle/world.ts';

export const MISSING_IMAGE = 'localhost/shop:missing';
/** An instance exits at its start if an option is invalid. */
const CRASH = [{ name: 'TONEARM_LOG_LEVEL', value: 'loud' }];

const PACES: Readonly<Record<string, object>> = {
  normal: {},
  paused: { paused: true },
  rollback: { autoRollback: true },
  parallel: { maxConcurrentReplicaSets: 2 },
};

interface Field {
  /** A repeated value is drawn more often. */
  readonly values: readonly string[];
  /** Returns the present value. Default: the last one that was set, or else the first of `values`. */
  read?(shape: Shape): string | number;
  write?(value: string, shape: Shape): Partial<Shape>;
}

function size(name: 'sets' | 'replicas' | 'routers', values: readonly string[]): Field {
  return { values, read: (shape) => shape[name], write: (value) => ({ [name]: Number(value) }) };
}

const FIELDS: Readonly<Record<string, Field>> = {
  sets: size('sets', ['1', '2']),
  replicas: size('replicas', ['1', '1', '1', '2', '2', '3']),
  routers: size('routers', ['1', '2']),
  name: { values: ['storage', 'new-storage'], write: (template) => ({ template }) },
  code: {
    values: ['image', 'image', 'migration'],
    read: () => '',
    write: (value, { imageTag, migrations }) => ({
      imageTag: imageTag + 1,
      migrations: migrations + Number(value === 'migration'),
    }),
  },
  config: {
    values: ['next'],
    read: () => '',
    write: (_, { setting }) => ({ setting: setting + 1 }),
  },
  mode: {
    values: ['stateful', 'raft', 'disabled'],
    read: ({ failover }) => (failover as { mode: string }).mode,
    write: (mode) => ({ failover: { mode } }),
  },
  pods: { values: ['work', 'crash', 'crash', 'no-image', 'routers-crash'] },
  pace: { values: Object.keys(PACES) },
  hibernate: { values: ['false', 'true'] },
};

export function fieldOf(shape: Shape, name: string): string {
  const field = FIELDS[name];
  return String(field?.read?.(shape) ?? shape.edited?.[name] ?? field?.values[0]);
}

/** Returns the edits that would change this field, as in `replicas=1`. */
export function changesOf(shape: Shape, name: string): readonly string[] {
  const others = FIELDS[name]?.values.filter((value) => value !== fieldOf(shape, name)) ?? [];
  return others.map((value) => `${name}=${value}`);
}

export const edit: Step = {
  name: 'edit',
  weight: 0,
  startsWork: true,
  causes: () => [...SCALING, ...EVOLVING],
  choices(shape) {
    const all = Object.keys(FIELDS).flatMap((name) => changesOf(shape, name));
    return [...all, ...all.flatMap((first) => all.map((second) => `${first},${second}`))];
  },
  next: (before, argument) =>
    argument.split(',').reduce((shape, pair) => {
      const [name = '', value = ''] = pair.split('=');
      const edited = { ...shape.edited, [name]: value };
      return { ...shape, edited, ...FIELDS[name]?.write?.(value, shape) };
    }, before),
  run(world) {
    world.hasFault = fieldOf(world.shape, 'pods') !== 'work';
    return world.cluster.api.apply(editedManifest(world));
  },
};

function editedManifest({ manifest, shape }: World): object {
  const { spec } = manifest as {
    spec: { rollout: object; replicaSets: readonly { name: string; initialReplicas: number }[] };
  };
  const pods = fieldOf(shape, 'pods');
  return withSpec(manifest, {
    ...(pods === 'no-image' && { image: MISSING_IMAGE }),
    hibernate: fieldOf(shape, 'hibernate') === 'true',
    rollout: { ...spec.rollout, ...PACES[fieldOf(shape, 'pace')] },
    replicaSets: spec.replicaSets.map(({ initialReplicas, ...template }) => ({
      ...template,
      replicas: initialReplicas,
      ...(pods === (template.name === 'router' ? 'routers-crash' : 'crash') && { env: CRASH }),
    })),
  });
}
