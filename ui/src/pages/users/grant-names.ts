/** Completes and checks a list of grants while it is typed. */

/** The names of system spaces and of built-in functions, which the cluster does not list. */
const UNLISTED = { space: /^_/, function: /^(box|cartridge|crud|ddl|queue|vshard)\./ };

export function splitGrants(text: string): string[] {
  return text
    .split(',')
    .map((one) => one.trim())
    .filter(Boolean);
}

/** A browser replaces a field's whole text with a suggestion, so each one repeats the names before the last comma. */
export function completionsOf(text: string, names: readonly string[]): string[] {
  const start = /^.*,\s*/.exec(text)?.[0] ?? '';
  const given = splitGrants(start);
  return ['*', ...names].filter((name) => !given.includes(name)).map((name) => start + name);
}

export function unknownGrants(
  text: string,
  kind: keyof typeof UNLISTED,
  names: readonly string[],
): string[] {
  return [...new Set(splitGrants(text))].filter(
    (name) => name !== '*' && !UNLISTED[kind].test(name) && !names.includes(name),
  );
}
