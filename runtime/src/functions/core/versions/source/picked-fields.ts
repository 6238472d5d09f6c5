/**
 * Relates a `by` that names its fields to the functions that only pick those fields, so that replacing one with the other
 * counts as no change. Only the comparison of versions uses this. Calls never depend on the source of a function.
 */
import type { AnyNode } from 'acorn';
import { type FunctionNode, keyOf, parseCallback } from './parse-callback.ts';

/** Returns the fields of the input that a `by` returns unchanged, or undefined if it does anything else. */
export function pickedFields(by: object): readonly string[] | undefined {
  const { node } = parseCallback(by);
  const [parameter, ...others] = node?.params ?? [];
  const result = node && onlyResultOf(node);
  if (parameter === undefined || others.length > 0 || result === undefined) return undefined;
  const parts = result.type === 'ArrayExpression' ? result.elements : [result];
  const fields = parts.map((part) => (part === null ? undefined : fieldOf(part, parameter)));
  return fields.length > 0 && fields.every((field) => field !== undefined) ? fields : undefined;
}

function onlyResultOf({ body }: FunctionNode): AnyNode | undefined {
  if (body.type !== 'BlockStatement') return body;
  const [first] = body.body;
  const isOnly = first?.type === 'ReturnStatement' && body.body.length === 1;
  return isOnly ? (first.argument ?? undefined) : undefined;
}

function fieldOf(part: AnyNode, parameter: AnyNode): string | undefined {
  if (part.type === 'MemberExpression')
    return isSameVariable(part.object, parameter) ? keyOf(part) : undefined;
  if (parameter.type !== 'ObjectPattern') return undefined;
  const property = parameter.properties.find(
    (each) => each.type === 'Property' && isSameVariable(each.value, part),
  );
  return property && keyOf(property);
}

function isSameVariable(one: AnyNode, other: AnyNode): boolean {
  return one.type === 'Identifier' && other.type === 'Identifier' && one.name === other.name;
}
