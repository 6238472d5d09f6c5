/** Splits the name that a binary protocol client calls, `<role>.<function>`, at its last dot. */
import { NAME_LENGTH_MAX, NAMES_MAX } from './procedures.ts';

export interface ProcedureName {
  readonly role: string;
  readonly name: string;
}

/** Each call looks up the parts several times, and a new string would have to be hashed first. */
const cached = new Map<string, ProcedureName>();

export function splitProcedure(procedure: string): ProcedureName {
  const known = cached.get(procedure);
  if (known !== undefined) return known;
  const dot = procedure.lastIndexOf('.');
  const [role, name] = [procedure.slice(0, Math.max(0, dot)), procedure.slice(dot + 1)];
  if (procedure.length > NAME_LENGTH_MAX) return { role, name };
  if (cached.size >= NAMES_MAX) cached.clear();
  const parts = { role: interned(role), name: interned(name) };
  cached.set(procedure, parts);
  return parts;
}

/** Returns the string that V8 uses for this text in source code. Two such strings are compared by their addresses. */
function interned(text: string): string {
  return Object.keys({ __proto__: null, [text]: null })[0] as string;
}
