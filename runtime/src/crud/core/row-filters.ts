/**
 * Evaluates conditions on rows in their stored MessagePack form.
 *
 * Values are compared part by part, as indexes compare them, so a condition means the same whether an index or a filter
 * serves it. Nil sorts first, numbers compare by value across types, and strings compare by their collation.
 */
import { decode } from '../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import { compareValues, type Value } from '../../net/core/values/values.ts';
import type { Operator } from '../../storage/core/conditions.ts';
import type { PathStep } from '../../storage/core/field-path.ts';
import { locateValue } from '../../storage/core/locate-value.ts';
import { kindOf } from '../../storage/core/memory/kind-of.ts';
import {
  compareRaw,
  compareScalars,
  firstField,
  isNil,
  kinds,
  locateField,
} from '../../storage/core/memory/raw-values.ts';
import { pathOf } from '../../storage/core/spaces/index-paths.ts';
import type { IndexPart } from '../../storage/core/spaces/space-definition.ts';
import { encodeKey } from '../../storage/core/spaces/tuple-bytes.ts';

export interface ComparedPart extends Omit<IndexPart, 'path'> {
  /** The path from the field to the nested value that is compared. An index part has it as a string. */
  readonly path?: readonly PathStep[] | string;
}

export interface RowFilter {
  readonly operator: Operator;
  /** The fields that the filter compares, one for each of `values`. */
  readonly parts: readonly ComparedPart[];
  readonly values: readonly Value[];
  /**
   * The direction of the scan, if the scan is ordered by this filter's fields, and otherwise null. Knowing it lets the
   * filter end the scan early. For example, in a scan that goes up by age, `age < 30` ends it at the first age of 30.
   */
  readonly along: 'up' | 'down' | null;
}

export const judgement = { taken: 0, leftOut: 1, isOver: 2 } as const;
export type Judgement = (typeof judgement)[keyof typeof judgement];

/** Evaluates the row at the offset `at`. `isOver` means that no later row of the scan can match either. */
export type RowJudge = (bytes: Uint8Array, at: number) => Judgement;

export function rowJudge(filters: readonly RowFilter[]): RowJudge {
  // The first filter that rejects a row decides what happens next. So filters that can end the scan run first.
  // Otherwise another filter could merely skip a row that is past the end, and the scan would go on needlessly.
  const inOrder = filters.toSorted((a, b) => Number(a.along === null) - Number(b.along === null));
  const judges = inOrder.map(judgeOf);
  if (judges.length === 0) return () => judgement.taken;
  return (bytes, at) => {
    for (const judge of judges) {
      const judged = judge(bytes, at);
      if (judged !== judgement.taken) return judged;
    }
    return judgement.taken;
  };
}

/** For each operator, whether it accepts a row that is less than, equal to or greater than the filter's values. */
const admitted: Readonly<Record<Operator, readonly [boolean, boolean, boolean]>> = {
  '=': [false, true, false],
  '>': [false, false, true],
  '>=': [false, true, true],
  '<': [true, false, false],
  '<=': [true, true, false],
};

function judgeOf({ operator, parts, values, along }: RowFilter): RowJudge {
  const compare = comparison(parts, values);
  const sides = admitted[operator];
  return (bytes, at) => {
    const side = Math.sign(compare(bytes, at));
    if (sides[side + 1] === true) return judgement.taken;
    return isPassed(sides, side, along) ? judgement.isOver : judgement.leftOut;
  };
}

/** Whether the scan has passed every row that the operator could accept. */
function isPassed(
  sides: readonly [boolean, boolean, boolean],
  side: number,
  along: RowFilter['along'],
): boolean {
  if (along === null) return false;
  return along === 'up'
    ? !sides.slice(side + 2).includes(true)
    : !sides.slice(0, side + 1).includes(true);
}

function comparison(
  parts: readonly ComparedPart[],
  values: readonly Value[],
): (bytes: Uint8Array, at: number) => number {
  const writer = new MsgpackWriter();
  encodeKey({ parts }, values, writer);
  const probe = writer.take();
  const compares: ((bytes: Uint8Array, at: number) => number)[] = [];
  let probeAt = firstField(probe, 0);
  for (const part of parts) {
    compares.push(partComparison(part, probe, probeAt));
    probeAt = skip(probe, probeAt);
  }
  return (bytes, at) => {
    for (const compare of compares) {
      const side = compare(bytes, at);
      if (side !== 0) return side;
    }
    return 0;
  };
}

function partComparison(
  part: ComparedPart,
  probe: Uint8Array,
  probeAt: number,
): (bytes: Uint8Array, at: number) => number {
  const { field, collation, type, path = [] } = part;
  const steps = typeof path === 'string' ? pathOf({ field, path }).steps : path;
  const kind = type === 'any' ? undefined : kindOf(part);
  const isProbeNil = isNil(probe, probeAt);
  const value = kind === undefined ? decode(probe, probeAt) : null;
  return (bytes, at) => {
    const position = locateValue(bytes, locateField(bytes, at, field), steps);
    if (isProbeNil || isNil(bytes, position)) {
      return Number(isProbeNil) - Number(isNil(bytes, position));
    }
    // Raw bytes are compared in an index's order, but none is defined for type `any`, so the value is decoded. A stored
    // UUID then equals its string form, because a role's code can give a UUID in a condition only as a string.
    if (kind === undefined) return compareValues(decode(bytes, position), value, collation);
    if (kind !== kinds.collated) return compareRaw(kind, bytes, position, probe, probeAt);
    return compareScalars(bytes, position, probe, probeAt, collation);
  };
}
