/** Conditions, as the address of the Data page holds them. */
export type Condition = readonly [operator: string, operand: string, value: string];

export const OPERATORS = ['==', '>', '>=', '<', '<='] as const;

/** Anything else in the address counts as no condition. */
export function parseConditions(text: string | null): readonly Condition[] {
  const isCondition = (one: unknown): one is Condition =>
    Array.isArray(one) && one.length === 3 && one.every((part) => typeof part === 'string');
  try {
    const value: unknown = JSON.parse(text ?? '[]');
    return Array.isArray(value) ? value.filter(isCondition) : [];
  } catch {
    return [];
  }
}
