/** Recognizes a `run` whose result cannot contain a row, so that renaming a field does not change it. */
import type { AnyNode } from 'acorn';
import { isFunction, keyOf, parseCallback, resultsOf } from './parse-callback.ts';

const PRIMITIVES = ['Literal', 'TemplateLiteral', 'UnaryExpression', 'BinaryExpression'];

/** Returns true if in doubt. `fields` has the names of all declared fields. */
export function mayReturnRows(run: object, fields: ReadonlySet<string>): boolean {
  const isPlain = (node: AnyNode): boolean => {
    if (node.type !== 'MemberExpression')
      return PRIMITIVES.includes(node.type) || partsOf(node)?.every(isPlain) === true;
    const key = keyOf(node) ?? '';
    return key === 'length' || (key !== 'rows' && fields.has(key));
  };
  const { node } = parseCallback(run);
  return node === undefined || !resultsOf(node).every(isPlain);
}

/** Returns all the expressions of which a value consists, or undefined if the source does not show them. */
function partsOf(node: AnyNode): readonly AnyNode[] | undefined {
  switch (node.type) {
    case 'ObjectExpression':
      return node.properties.map((each) => (each.type === 'Property' ? each.value : each));
    case 'ConditionalExpression':
      return [node.consequent, node.alternate];
    case 'LogicalExpression':
      return [node.left, node.right];
    case 'ChainExpression':
      return [node.expression];
    case 'CallExpression': {
      const [method, callback] = [keyOf(node.callee), node.arguments[0]];
      if (method === 'map' && callback && isFunction(callback)) return resultsOf(callback);
      return method === 'count' ? [] : undefined;
    }
    default:
      return undefined;
  }
}
