/** Builds a plan (the list of steps that the lifecycle test runs) from a random seed or from text, without any I/O. */
import { SeededRandom } from '@tonearm/runtime/testing';
import { firstShape, type Shape } from './shape.ts';
import type { Step } from './step.ts';
import { steps } from './steps/all.ts';

export interface PlannedStep {
  /**
   * The step as it is written in a plan, such as `sets:3`. A trailing `+` means that the next step starts without
   * waiting for the cluster to finish the work that this step caused.
   */
  readonly text: string;
  readonly step: Step;
  readonly argument: string;
  /** The requested state of the cluster after the step. */
  readonly shape: Shape;
}

const OVERLAP_CHANCE = 0.3;

export function randomPlan(seed: number, length: number, isFull = false): readonly PlannedStep[] {
  const random = new SeededRandom(seed);
  const plan: PlannedStep[] = [];
  const weightOf = ({ weight, weightIfFull = weight }: Step): number =>
    isFull ? weightIfFull : weight;
  while (plan.length < length) {
    const before = plan.at(-1)?.shape ?? firstShape(isFull);
    const possible = steps.filter((step) => step.choices(before).length > 0);
    const step = random.pick(possible.flatMap((one) => Array<Step>(weightOf(one)).fill(one)));
    const argument = random.pick(step.choices(before));
    const mayOverlap = step.startsWork === true && plan.length < length - 1;
    plan.push(planStep(before, step, argument, mayOverlap && random.chance(OVERLAP_CHANCE)));
  }
  return plan;
}

/** Parses steps that are separated by commas or spaces. Throws if a step is impossible after the steps before it. */
export function parsePlan(list: string, isFull = false): readonly PlannedStep[] {
  const plan: PlannedStep[] = [];
  const texts = list.split(/[\s,]+/).filter(Boolean);
  if (texts.length === 0) throw new Error('The list has no steps.');
  for (const [index, text] of texts.entries()) {
    const read = readStep(plan.at(-1)?.shape ?? firstShape(isFull), text);
    if (typeof read === 'string') throw new Error(`Step ${index + 1}, "${text}": ${read}.`);
    plan.push(read);
  }
  if (plan.at(-1)?.shape.isBusy === true) throw new Error('The last step cannot end in "+".');
  return plan;
}

/** Parses one step. If the step is invalid in the state `before`, it returns the reason as a string. */
export function readStep(before: Shape, text: string, known = steps): PlannedStep | string {
  const [, name, argument = '', plus] = /^([^:+]*)(?::([^+]*))?(\+)?$/.exec(text) ?? [];
  const step = known.find((one) => one.name === name);
  if (step === undefined) return `the steps are ${known.map((one) => one.name).join(', ')}`;
  const choices = [...new Set(step.choices(before))];
  if (choices.length === 0) return 'it is not possible after the steps before it';
  // There are too many combinations to list.
  const simple = choices.filter((one) => !one.includes(','));
  if (!choices.includes(argument))
    return `write ${simple.map((one) => textOf(step, one)).join(' or ')}`;
  if (plus !== undefined && step.startsWork !== true) return 'no step can overlap with it';
  return planStep(before, step, argument, plus !== undefined);
}

export function formatPlan(plan: readonly PlannedStep[]): string {
  return plan.map(({ text }) => text).join(',');
}

export function planStep(
  before: Shape,
  step: Step,
  argument: string,
  isBusy: boolean,
): PlannedStep {
  const changed = { ...before, ...step.next?.(before, argument) };
  const hasWork = before.isStalled || before.isBusy || step.startsWork === true;
  const isStalled = changed.isEtcdDown && hasWork;
  const shape = { ...changed, steps: before.steps + 1, last: step.name, isBusy, isStalled };
  return { text: `${textOf(step, argument)}${isBusy ? '+' : ''}`, step, argument, shape };
}

function textOf({ name }: Step, argument: string): string {
  return argument === '' ? name : `${name}:${argument}`;
}
