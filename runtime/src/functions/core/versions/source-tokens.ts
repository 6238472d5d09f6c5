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
