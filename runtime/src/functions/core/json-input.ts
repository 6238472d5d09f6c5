/** Checks the JSON of a function's input, for `POST /functions/…` and `tonearm call`. */
import type { z } from 'zod';
import { parseNotingRounded, rejectRoundedIn } from '../../contract/parsing/rounded-numbers.ts';
import { has64Bits, integerOf } from '../../crud/core/text-values.ts';

/** Throws if a number of the JSON would be rounded on its way to a decimal or a large integer of the schema. */
export function requireExactInput(schema: z.ZodType | undefined, json: string): void {
  if (schema !== undefined)
    rejectRoundedIn(schema, parseNotingRounded(`{"input":${json}}`, arrivesAsBigint), 'input');
}

function arrivesAsBigint(text: string): boolean {
  const whole = integerOf(text);
  return whole !== undefined && has64Bits(whole);
}
