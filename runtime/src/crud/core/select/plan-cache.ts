/**
 * Plans a query once for its shape, so that later calls only bind their values.
 *
 * The planner runs on *parameters*, which stand for the values and do not reveal them. It can learn only three things,
 * and a plan is reused only for values that agree in all three, so it is the plan that those values would get:
 *
 * - How many values there are, and which are nil. That is part of the shape.
 * - For an `in`, whether the list is empty, the length of its shortest key, and which parts are nil in some key. That is
 *   part of the shape too. The planner sees one key with these properties.
 * - What it asks with `about`, such as which of two lower bounds is higher. Each answer is checked before a reuse.
 */
import type { Value } from '../../../net/core/values/values.ts';
import type { ConditionOperator } from '../../../storage/core/conditions.ts';
import { ShapeCache } from './shape-cache.ts';

/** The values of a condition or a filter. For `in`, they are a list of keys. */
export interface Compared {
  readonly operator: ConditionOperator;
  readonly values: readonly Value[];
}

type Key = readonly Value[];
type Check = (given: readonly Compared[]) => boolean;

/** The most plans of one shape, which differ in their checks. */
const VARIANTS_MAX = 8;

interface Variant<Plan> {
  readonly checks: readonly Check[];
  readonly plan: Plan;
}

interface Planning {
  /** It is emptied when the plan is made, so that a cache holds no caller's values. */
  given: readonly Compared[];
  readonly checks: Check[];
}

/** Stands for `given[list].values[at]`. */
class Parameter {
  readonly planning: Planning;
  readonly list: number;
  readonly at: number;

  constructor(planning: Planning, list: number, at: number) {
    this.planning = planning;
    this.list = list;
    this.at = at;
  }
}

/** Stands for all keys of `given[list]`. */
type ListParameter = Key & { readonly list?: number };

export class PlanCache<Plan> {
  readonly #variants = new ShapeCache<readonly Variant<Plan>[]>();

  /**
   * Returns a plan that has parameters in place of the values of `given`. `shape` must list everything else that `plan`
   * depends on, and is extended by this call. `plan` receives the parameters of each of `given`. Errors are not cached.
   */
  get(
    shape: unknown[],
    given: readonly Compared[],
    plan: (parameters: readonly Key[]) => Plan,
  ): Plan {
    for (const compared of given) addShape(shape, compared);
    const variants = this.#variants.get(shape) ?? [];
    for (const variant of variants) if (holds(variant.checks, given)) return variant.plan;
    const planning: Planning = { given, checks: [] };
    const made = plan(given.map((compared, list) => parametersOf(compared, planning, list)));
    planning.given = [];
    const kept = variants.slice(0, VARIANTS_MAX - 1);
    this.#variants.set(shape, [{ checks: planning.checks, plan: made }, ...kept]);
    return made;
  }
}

function holds(checks: readonly Check[], given: readonly Compared[]): boolean {
  for (const check of checks) if (!check(given)) return false;
  return true;
}

function addShape(shape: unknown[], compared: Compared): void {
  const key = typicalKey(compared);
  shape.push(key?.length);
  if (key !== undefined)
    for (let at = 0; at < key.length; at++) if (key[at] === null) shape.push(~at);
}

function parametersOf(compared: Compared, planning: Planning, list: number): Key {
  const key = typicalKey(compared)?.map((value, at) =>
    value === null ? null : (new Parameter(planning, list, at) as unknown as Value),
  );
  if (key === undefined) return [];
  return compared.operator === 'in' ? [Object.assign(key, { list })] : key;
}

/** For `in`, returns a key that is as short as any, and nil wherever any is. An empty list has none. */
function typicalKey({ operator, values }: Compared): Key | undefined {
  if (operator !== 'in') return values;
  let typical = values[0] as Key | undefined;
  if (typical === undefined) return undefined;
  for (const key of values as readonly Key[]) {
    if (key.length < typical.length) typical = typical.slice(0, key.length);
    for (let at = 0; at < typical.length; at++)
      if (key[at] === null && typical[at] !== null) typical = typical.with(at, null);
  }
  return typical;
}

/** Answers a question about two values, which may be parameters. The plan then holds only for the same answer. */
export function about<Answer>(
  a: Value,
  b: Value,
  question: (a: Value, b: Value) => Answer,
): Answer {
  const planning = a instanceof Parameter ? a.planning : b instanceof Parameter && b.planning;
  if (planning === false) return question(a, b);
  const ask = (given: readonly Compared[]): Answer => question(bound(a, given), bound(b, given));
  const answer = ask(planning.given);
  planning.checks.push((given) => ask(given) === answer);
  return answer;
}

/** `===` for values that may be parameters. */
export function isSameValue(a: Value, b: Value): boolean {
  return a === b || about(a, b, (left, right) => left === right);
}

function bound(value: Value, given: readonly Compared[]): Value {
  if (!(value instanceof Parameter)) return value;
  return (given[value.list] as Compared).values[value.at] as Value;
}

/** Replaces the parameters of a key with their values. A key without parameters is returned as it is. */
export function bindKey(key: Key, given: readonly Compared[]): Key {
  let all: Value[] | undefined;
  for (let at = 0; at < key.length; at++) {
    const value = key[at] as Value;
    if (!(value instanceof Parameter)) continue;
    all ??= key.slice();
    all[at] = bound(value, given);
  }
  return all ?? key;
}

/** Like `bindKey`, for each filter. */
export function bindFilters<Filter extends Compared>(
  filters: readonly Filter[],
  given: readonly Compared[],
): readonly Filter[] {
  let all: Filter[] | undefined;
  for (let at = 0; at < filters.length; at++) {
    const filter = filters[at] as Filter;
    const values = boundValues(filter, given);
    if (values === filter.values) continue;
    all ??= filters.slice();
    all[at] = { ...filter, values };
  }
  return all ?? filters;
}

function boundValues({ operator, values }: Compared, given: readonly Compared[]): Key {
  if (operator !== 'in') return bindKey(values, given);
  const list = (values[0] as ListParameter | undefined)?.list;
  return list === undefined ? values : (given[list] as Compared).values;
}
