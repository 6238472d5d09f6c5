/**
 * Parses a script, which is everything that a run draws in advance:
 *
 *     mode=raft sets=2 replicas=3; sets:3 +0.5s; pause-leader 12s #481 @sending +2s; crash-follower 1s same; idle 600s; hibernate
 *
 * The settings come first. Each further item is a step of the lifecycle test, a time without load, or a fault with its
 * duration and the number that picks its target. With `same`, a fault hits the replica set of the one before it, and with
 * `@sending` it waits for that event. After `+2s` the next item starts two seconds later. An item without `+` ends a round:
 * the faults run out, and the cluster is checked.
 */
import { type PlannedStep, planStep, readStep } from '../../lifecycle/plan.ts';
import { FIRST_SHAPE, type Shape } from '../../lifecycle/shape.ts';
import type { Step } from '../../lifecycle/step.ts';
import { UsageError } from '../scenario.ts';
import { EVENT_NAMES, type EventName } from './events.ts';
import { faults } from './faults/all.ts';
import type { Fault, Settings } from './run.ts';
import { idle, steps } from './steps.ts';

export interface PlannedFault {
  readonly kind: Fault;
  readonly forMs: number;
  readonly salt: number;
  readonly isOnSameSet: boolean;
  readonly event: EventName | undefined;
}

export interface Item extends PlannedStep {
  readonly fault?: PlannedFault;
  /** The pause before the next item, if `shape.isBusy`. */
  readonly gapMs: number;
}

export interface Script {
  readonly settings: Settings;
  readonly items: readonly Item[];
}

const DEFAULTS: Settings = { mode: 'stateful', sets: 2, replicas: 2, routers: 1, nodes: 4 };
const ALLOWED: Readonly<Record<string, readonly (string | number)[]>> = {
  mode: ['stateful', 'raft', 'eventual', 'disabled'],
  sets: [1, 2, 3],
  replicas: [1, 2, 3, 4, 5],
  routers: [1, 2, 3],
  nodes: [1, 2, 3, 4, 5, 6, 7, 8],
  skew: ['memory', 'disk', 'load'],
  redraw: ['listed', 'any'],
};
const SECONDS = String.raw`(\d{1,6}(?:\.\d+)?)s`;
const ITEM = new RegExp(
  String.raw`^([^\s+#]+)(?: +${SECONDS})?(?: +#(\d+))?(?: +(same))?(?: +@([\w-]+))? *(?:(\+)(?:${SECONDS})?)?$`,
);
/** A fault counts as a step, so that `restore:during-2` can name it. */
const FAULT_STEP: Step = {
  name: 'fault',
  weight: 0,
  startsWork: true,
  choices: () => [''],
  run: () => undefined,
};

export function shapeOf({ mode, sets, replicas, routers }: Settings): Shape {
  return { ...FIRST_SHAPE, sets, replicas, routers, failover: { mode }, intervalSeconds: 3 };
}

export function parseScript(script: string): Script {
  const [head = '', ...texts] = script.split(';').map((part) => part.trim());
  const settings = readSettings(head);
  const items: Item[] = [];
  for (const text of texts.filter(Boolean)) {
    const item = readItem(items.at(-1)?.shape ?? shapeOf(settings), text);
    if (typeof item === 'string' || item.fault?.kind.suits?.(settings) === false) {
      const reason =
        typeof item === 'string'
          ? item
          : `the fault does not suit the mode or the sizes of "${formatSettings(settings)}"`;
      throw new UsageError(`Item ${items.length + 1} of the script, "${text}": ${reason}.`);
    }
    items.push(item);
  }
  if (items.at(-1)?.shape.isBusy === true)
    throw new UsageError('The last item of the script cannot have a "+".');
  return { settings, items };
}

function readSettings(text: string): Settings {
  const entries = text.split(/\s+/).map((pair) => {
    const [name = ''] = pair.split('=');
    const allowed = Object.hasOwn(ALLOWED, name) ? ALLOWED[name] : undefined;
    if (allowed === undefined)
      throw new UsageError(
        `A script starts with settings such as "${formatSettings(DEFAULTS)}", not "${pair}".`,
      );
    const value = allowed.find((one) => `${name}=${one}` === pair);
    if (value === undefined)
      throw new UsageError(`In "${pair}", ${name} must be one of ${allowed.join(', ')}.`);
    return [name, value] as const;
  });
  return { ...DEFAULTS, ...Object.fromEntries(entries) };
}

export function formatSettings(settings: Settings): string {
  return Object.entries(settings)
    .map((entry) => entry.join('='))
    .join(' ');
}

/** Parses one item. If it is invalid in the state `before`, it returns the reason as a string. */
export function readItem(before: Shape, text: string): Item | string {
  const [, word, seconds, salt, same, eventName, plus = '', gap = '1'] = ITEM.exec(text) ?? [];
  if (word === undefined)
    return 'write a step like "sets:3 +2s", or a fault like "pause-leader 12s #7 same @commit +2s", with its parts in this order';
  const common = { text, gapMs: 1000 * Number(gap) };
  const kind = faults.find(({ name }) => name === word);
  if (kind === undefined && word !== idle.name) {
    const planned = readKnownStep(before, word, plus);
    if (typeof planned === 'string') return planned;
    return [seconds, salt, same, eventName].every((part) => part === undefined)
      ? { ...planned, ...common }
      : 'a step has no duration, number, replica set or event';
  }
  if (seconds === undefined) return `it needs a duration, as in "${word} 10s"`;
  if (kind === undefined) return { ...planStep(before, idle, seconds, plus !== ''), ...common };
  const fault = readFault(kind, { seconds, salt, same, eventName });
  if (typeof fault === 'string') return fault;
  return { ...planStep(before, FAULT_STEP, '', plus !== ''), ...common, fault };
}

function readFault(
  kind: Fault,
  { seconds, salt = '0', same, eventName }: Readonly<Record<string, string | undefined>>,
): PlannedFault | string {
  const event = EVENT_NAMES.find((name) => name === eventName);
  if (event !== eventName) return `the events are ${EVENT_NAMES.join(', ')}`;
  const forMs = 1000 * Number(seconds);
  return { kind, forMs, salt: Number(salt), isOnSameSet: same !== undefined, event };
}

function readKnownStep(before: Shape, word: string, plus: string): PlannedStep | string {
  if (steps.some(({ name }) => name === word.split(':')[0]))
    return readStep(before, word + plus, steps);
  return `no step or fault has this name.\n\nThe steps are ${namesOf([...steps, idle])}.\n\nThe faults are ${namesOf(faults)}`;
}

export function namesOf(all: readonly { readonly name: string }[]): string {
  return all.map(({ name }) => name).join(', ');
}
