/** The filter conditions of the Data page, in the form in which its URL stores them. */
export type Condition = readonly [
  operator: string,
  operand: string,
  value: string | readonly string[] | null,
];

/** The text "null" is a string like any other, so null has its own operators. */
const NULL_OPERATORS = new Map([
  ['is null', '=='],
  ['is not null', '!='],
]);

export const OPERATORS = ['==', '!=', '>', '>=', '<', '<=', ...NULL_OPERATORS.keys()];

/** Returns the item of `OPERATORS` that stands for a condition. */
export function operatorOf([operator, , value]: Condition): string {
  const ofNull = [...NULL_OPERATORS].find(([, sign]) => sign === operator && value === null);
  return ofNull?.[0] ?? operator;
}

export function withOperator([, operand, value]: Condition, chosen: string): Condition {
  const sign = NULL_OPERATORS.get(chosen);
  return sign === undefined ? [chosen, operand, value ?? ''] : [sign, operand, null];
}

/** Sets one part of a key. Empty parts at its end are dropped, so that the others match as a prefix. */
export function withPart(
  [operator, operand, value]: Condition,
  at: number,
  text: string,
): Condition {
  const given = [value].flat();
  const parts = Array.from({ length: Math.max(given.length, at + 1) }, (_, one) =>
    one === at ? text : (given[one] ?? ''),
  );
  const key = parts.slice(0, parts.findLastIndex((part) => part !== '') + 1);
  return [operator, operand, key.length > 1 ? key : (key[0] ?? '')];
}

/** Parses the conditions from the URL. Malformed text counts as no conditions. */
export function parseConditions(text: string | null): readonly Condition[] {
  const areStrings = (all: readonly unknown[]): boolean =>
    all.every((one) => typeof one === 'string');
  const isCondition = (one: unknown): one is Condition =>
    Array.isArray(one) &&
    one.length === 3 &&
    areStrings(one.slice(0, 2)) &&
    (one[2] === null || areStrings([one[2]].flat()));
  try {
    const value: unknown = JSON.parse(text ?? '[]');
    return Array.isArray(value) ? value.filter(isCondition) : [];
  } catch {
    return [];
  }
}
