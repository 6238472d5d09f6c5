/**
 * Makes conditions compare a field's missing value where a row has nil. Such a field is never indexed, so its conditions
 * are always filters of one part.
 */
import { isNil, locateField } from '../../../storage/core/memory/tuples/raw-values.ts';
import { withMissingValues } from '../../../storage/core/spaces/missing-values.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';

interface Filter {
  readonly parts: readonly { readonly field: number; readonly missingValue?: string }[];
}

type Judge<Judgement> = (bytes: Uint8Array, at: number, itemAt?: number) => Judgement;

const NO_FIELDS = { bytes: Uint8Array.of(0x90), start: 0, end: 1 };

/** Gives each filter its field's missing value. It travels with the filter, for a storage that lacks the field yet. */
export function notingMissingValues<Each extends Filter>(
  { format }: SpaceDefinition,
  filters: readonly Each[],
): readonly Each[] {
  if (!format.some(({ missingValue }) => missingValue !== undefined)) return filters;
  return filters.map((filter) => {
    const parts = filter.parts.map((part) => {
      const { missingValue } = format[part.field] ?? {};
      return missingValue === undefined ? part : { ...part, missingValue };
    });
    return { ...filter, parts };
  });
}

export function missingValueIn({ parts }: Filter): string | undefined {
  return parts[0]?.missingValue;
}

/** Combines the judges that `judgeOf` makes for stored values. They return 0 for a row that they accept. */
export function judgeWithMissingValues<Each extends Filter, Judgement extends number>(
  filters: readonly Each[],
  judgeOf: (filters: readonly Each[]) => Judge<Judgement>,
): Judge<Judgement> {
  const others = judgeOf(filters.filter((filter) => missingValueIn(filter) === undefined));
  const byField = Map.groupBy(filters.filter(missingValueIn), ({ parts }) => parts[0]?.field ?? 0);
  const judges = Array.from(byField, ([field, own]): Judge<Judgement> => {
    const judge = judgeOf(own);
    const missingValue = own[0] && missingValueIn(own[0]);
    const format = Array.from({ length: field + 1 }, (_, at) =>
      at === field ? { missingValue } : {},
    );
    const ofNil = judge(withMissingValues(format, NO_FIELDS).bytes, 0);
    return (bytes, at) => (isNil(bytes, locateField(bytes, at, field)) ? ofNil : judge(bytes, at));
  });
  return (bytes, at, itemAt) => {
    let judged = others(bytes, at, itemAt);
    for (const judge of judges) if (judged === 0) judged = judge(bytes, at);
    return judged;
  };
}
