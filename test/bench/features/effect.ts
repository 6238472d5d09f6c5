/** Decides whether a load has written what it should have, from a survey of one field before it and after it. */

export interface Survey {
  readonly rows: number;
  readonly sum: number;
  readonly max: number;
}

export interface Effect {
  /**
   * Each operation `adds` to the field, `inserts` rows, or `stamps` the field with its own number. Those numbers grow
   * throughout a run, so the last one becomes the field's maximum.
   */
  readonly kind: 'adds' | 'inserts' | 'stamps';
  readonly space: string;
  readonly field: string;
  /** How much one operation adds or inserts. Default: 1. */
  readonly amount?: number;
}

export interface Outcome {
  readonly before: Survey;
  readonly after: Survey;
  readonly operations: number;
  /** The number of the last operation. */
  readonly last: number;
}

export function surveyOf(rows: Iterable<object>, field: string): Survey {
  const survey = { rows: 0, sum: 0, max: 0 };
  for (const row of rows) {
    const value = Number((row as Record<string, unknown>)[field]);
    survey.rows++;
    survey.sum += value;
    survey.max = Math.max(survey.max, value);
  }
  return survey;
}

export function mergeSurveys(parts: readonly Survey[]): Survey {
  return parts.reduce((a, b) => ({
    rows: a.rows + b.rows,
    sum: a.sum + b.sum,
    max: Math.max(a.max, b.max),
  }));
}

/** Throws unless the outcome is exactly the effect of its operations. */
export function checkEffect(
  { kind, space, field, amount = 1 }: Effect,
  { before, after, operations, last }: Outcome,
): void {
  const [what, found, expected] = (
    {
      adds: [`The sum of ${space}.${field} grew by`, after.sum - before.sum, operations * amount],
      inserts: [`The rows of ${space} grew by`, after.rows - before.rows, operations * amount],
      stamps: [`The maximum of ${space}.${field} is`, after.max, last],
    } as const
  )[kind];
  if (found !== expected) throw new Error(`${what} ${found} instead of ${expected}.`);
}
