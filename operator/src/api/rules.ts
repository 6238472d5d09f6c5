/**
 * Validation rules that a schema cannot express. Each rule is written twice, side by side: in CEL for the API server,
 * and as a function for the operator's own check and the API emulation of `tonearm up`. A contract test runs both on
 * the same objects.
 */
import type { z } from 'zod';

export interface Rule<T> {
  /**
   * The rule as a CEL expression for the API server. It is omitted for a value that CEL cannot access, such as an
   * opaque field. Only the operator then checks the rule, and reports a violation in a status condition.
   */
  readonly rule?: string;
  readonly message: string;
  /** The field to report, relative to where the rule is attached, such as `.name`. */
  readonly fieldPath?: string;
  /** A transition rule checks updates, and does not apply to new objects. */
  readonly transition?: true;
  /** Set on a rule that stored objects may break. It does not apply to a value that an update leaves unchanged. */
  readonly ratchets?: true;
  /** Returns whether the value is valid. `old` is the stored value, and is given for transition rules only. */
  readonly holds: (self: T, old: T) => boolean;
}

export const RULES_KEY = 'x-kubernetes-validations';

/**
 * Attaches the rules to the schema's metadata. Call this after all other zod methods, because they return copies of the
 * schema that may lack the metadata.
 */
export function withRules<S extends z.ZodType>(schema: S, rules: readonly Rule<z.output<S>>[]): S {
  return schema.meta({ ...schema.meta(), [RULES_KEY]: rules });
}
