/** Splits the name that a binary protocol client calls, `<role>.<function>`, at its last dot. */

export interface ProcedureName {
  readonly role: string;
  readonly name: string;
}

/** These limits bound the cache, because clients choose the names. */
const CACHED_MAX = 1000;
const CACHED_LENGTH_MAX = 200;

/** Each call looks up the parts several times, and a new string would have to be hashed first. */
const cached = new Map<string, ProcedureName>();

export function splitProcedure(procedure: string): ProcedureName {
  const known = cached.get(procedure);
  if (known !== undefined) return known;
  const dot = procedure.lastIndexOf('.');
  const parts = { role: procedure.slice(0, Math.max(0, dot)), name: procedure.slice(dot + 1) };
  if (cached.size >= CACHED_MAX) cached.clear();
  if (procedure.length <= CACHED_LENGTH_MAX) cached.set(procedure, parts);
  return parts;
}
