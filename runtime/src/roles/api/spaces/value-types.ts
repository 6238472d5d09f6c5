/** The TypeScript type of a field's values. */
import type { z } from 'zod';
import type { DateTime } from '../../../net/core/values/datetime.ts';
import type { Decimal } from '../../../net/core/values/decimal.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';

/**
 * The value type for each field type. `number` and `double` are typed as numbers, although they also accept decimals.
 */
export interface ValuesByType {
  readonly unsigned: number;
  readonly integer: number;
  readonly number: number;
  readonly double: number;
  readonly string: string;
  readonly boolean: boolean;
  readonly uuid: string;
  readonly varbinary: Uint8Array;
  readonly decimal: Decimal;
  readonly datetime: DateTime;
  readonly scalar: string | number | bigint | boolean | Uint8Array | Decimal | DateTime;
  readonly array: readonly unknown[];
  readonly map: Readonly<Record<string, unknown>>;
  readonly any: unknown;
}

type ElementOf<Of> = Of extends FieldType ? ValuesByType[Of] : z.output<Of>;

export type ValueOf<F extends { readonly type: FieldType }> = F extends {
  readonly schema: infer Schema;
}
  ? z.output<Schema>
  : F extends { readonly of: infer Of }
    ? F['type'] extends 'array'
      ? readonly ElementOf<Of>[]
      : Readonly<Record<string, ElementOf<Of>>>
    : F extends { readonly isBigint: true }
      ? ValuesByType[F['type']] | bigint
      : ValuesByType[F['type']];
