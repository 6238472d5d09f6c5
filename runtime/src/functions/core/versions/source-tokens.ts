const TOKEN =
  /\/\/.*|\/\*[\s\S]*?\*\/|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|[\p{ID_Continue}$]+|\S/gu;

/**
 * Splits a callback's source into tokens, without what a formatter or the removal of types changes: white space,
 * comments, semicolons, trailing commas and the kind of quotes.
 */
export function sourceTokens(callback: object): string[] {
  const all = Function.prototype.toString.call(callback).match(TOKEN) ?? [];
  const code = all.filter((token) => token !== ';' && !/^\/[/*]/.test(token));
  return code
    .filter((token, at) => token !== ',' || !/^[)\]}]$/.test(code[at + 1] ?? ''))
    .map((token) => (/^['"]./.test(token) ? `"${token.slice(1, -1)}"` : token));
}

/** Returns the keys that a callback's source writes as `key: value`, in order. */
export function literalKeys(callback: object): string[] {
  const tokens = sourceTokens(callback);
  const keys = tokens.filter(
    (_, at) => tokens[at + 1] === ':' && ['{', ','].includes(tokens[at - 1] ?? ''),
  );
  return [...new Set(keys.map((key) => key.replace(/^"(.*)"$/, '$1')))].sort();
}

const besideRest = new WeakMap<object, ReadonlySet<string> | undefined>();

/** Returns the names that a callback's source takes out in patterns such as `{ name, ...rest }`, if it has any. */
export function namesBesideRest(callback: object): ReadonlySet<string> | undefined {
  if (!besideRest.has(callback)) {
    const source = sourceTokens(callback).join(' ');
    const patterns = [...source.matchAll(/\{ ([^{}]+) , \. \. \. \S+ \} (?:=|\) = >|of )/g)];
    const names = patterns.flatMap(([, taken = '']) => taken.split(' '));
    besideRest.set(callback, names.length === 0 ? undefined : new Set(names));
  }
  return besideRest.get(callback);
}
