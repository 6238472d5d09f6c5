/**
 * Draws a script for the scenario `product-edits`: manifest edits that interrupt each other, and a fault or two. If the last
 * spec cannot work, the cluster must be `Stalled`, and must recover once the spec is corrected.
 */
import { SeededRandom } from '@tonearm/runtime/testing';
import type { Shape } from '../../../lifecycle/shape.ts';
import { type DrawOptions, UsageError } from '../../scenario.ts';
import type { Settings } from '../run.ts';
import { formatSettings, readItem, shapeOf } from '../script.ts';
import { changesOf, edit, fieldOf } from './edit.ts';

const MODES = ['raft', 'eventual', 'disabled'] as const;
const COMMON = ['replicas', 'code', 'pods', 'sets', 'hibernate'];
const FIELDS = [...COMMON, ...COMMON, 'replicas', 'name', 'name', 'routers', 'config', 'pace'];
/** No person has to act after these, and they lose no data however few copies an edit leaves. */
const FAULTS = [
  'crash-leader',
  'delete-leader',
  'delete-router',
  'evict-follower',
  'drain-leader-node',
  'drain-follower-node',
  'restart-operator',
  'api-server-down',
];
/** The CPU time of a rollout grows with the square of the instances. */
const STORAGES_MAX = 4;
const GAP_SECONDS = [0, 0.5, 2, 4, 7, 10, 15];
/** This is long enough for all pods to stop. */
const HIBERNATION_SECONDS = 25;

export function drawEdits(seed: number, { faults }: DrawOptions): string {
  const random = new SeededRandom(seed);
  const settings = drawSettings(random);
  // The checks judge a fault by the first failover mode, so a run has either faults or changes of the mode.
  const hasFaults = faults !== undefined || random.chance(0.6);
  const fields = hasFaults ? FIELDS : [...FIELDS, 'mode', 'mode'];
  const parts = [formatSettings(settings)];
  let shape = shapeOf(settings);
  const add = (text: string, seconds = random.pick(GAP_SECONDS)): void => {
    const item = readItem(shape, `${text} +${seconds}s`);
    if (typeof item === 'string') throw new UsageError(`"${text}" was drawn, but ${item}.`);
    shape = item.shape;
    parts.push(item.text);
  };
  for (let left = 2 + random.integer(3); left > 0; left--) {
    const text = drawEdit(random, shape, fields);
    const sleeps = text.includes('hibernate=true') && random.chance(0.7);
    add(text, sleeps ? HIBERNATION_SECONDS : undefined);
    if (hasFaults && random.chance(0.3))
      add(
        `${random.pick(faults ?? FAULTS)} ${1 + random.integer(10)}s #${random.integer(1000)}`,
        1,
      );
  }
  for (const text of endingOf(shape)) add(text, 0);
  return parts.join('; ').replace(/ \+[\d.]+s$/, '');
}

function drawSettings(random: SeededRandom): Settings {
  const mode = random.chance(0.4) ? random.pick(MODES) : 'stateful';
  const sets = mode === 'raft' ? 1 : random.pick([1, 1, 1, 2]);
  return {
    mode,
    sets,
    replicas: mode === 'raft' ? 3 : 2,
    routers: 1,
    nodes: 4,
  };
}

function drawEdit(random: SeededRandom, shape: Shape, fields: readonly string[]): string {
  const names = new Set(Array.from({ length: 1 + random.integer(2) }, () => random.pick(fields)));
  const argument = [...names].map((name) => random.pick(changesOf(shape, name))).join(',');
  const { sets, replicas, template } = { ...shape, ...edit.next?.(shape, argument) };
  const storages =
    sets * replicas + (template === shape.template ? 0 : shape.sets * shape.replicas);
  return storages > STORAGES_MAX ? drawEdit(random, shape, fields) : `edit:${argument}`;
}

function* endingOf(shape: Shape): Iterable<string> {
  if (fieldOf(shape, 'hibernate') === 'true') yield 'edit:hibernate=false';
  if (fieldOf(shape, 'pace') === 'paused') yield 'edit:pace=normal';
  if (fieldOf(shape, 'pods') !== 'work') yield* ['stalled', 'edit:pods=work'];
}
