/** Parses JavaScript. acorn loads on first use, so that starting an instance does not pay for it. */
import { createRequire } from 'node:module';
import type * as Acorn from 'acorn';

export function parseExpression(text: string, options: Acorn.Options): Acorn.Expression {
  const acorn = createRequire(import.meta.url)('acorn') as typeof Acorn;
  return acorn.parseExpressionAt(text, 0, options);
}
