/**
 * Follows the rows of `tx` through the source of `run`. It knows constants, literals, conditions and a few array
 * methods. Whatever passes through anything else, such as a helper, is not known to be a row.
 */
import type { AnyNode, CallExpression, ObjectExpression } from 'acorn';
import {
  dottedName,
  type FunctionNode,
  isFunction,
  keyOf,
  nodesIn,
  resultsOf,
} from './parse-callback.ts';

/** Leads from a value to one inside it. A number stands for any item of an array. */
export type Path = readonly (string | number)[];

/** The value at `path` inside that of `node`. */
type Place = readonly [node: AnyNode, path: Path];

/** Where the methods of `tx(space)` have the rows in their results. */
const ROWS_AT: ReadonlyMap<string, Path> = new Map([
  ...['get', 'getOrThrow', 'getBy'].map((name): [string, Path] => [name, []]),
  ...['insert', 'replace', 'update', 'upsert', 'delete'].map((name): [string, Path] => [name, []]),
  ...['getMany', 'select', 'pairs'].map((name): [string, Path] => [name, [0]]),
  ['page', ['rows', 0]],
]);
const KEEPS_ITEMS = ['filter', 'slice', 'sort', 'toSorted', 'reverse', 'toReversed'];
/** A constant may refer to itself. */
const DEPTH_MAX = 24;

export class RowFlow {
  readonly #run: FunctionNode;
  /** The values that each name gets in any scope. An unknown value is undefined. */
  readonly #values = new Map<string, (Place | undefined)[]>();

  constructor(run: FunctionNode) {
    this.#run = run;
    const nodes = nodesIn(run);
    const known = new Map(nodes.flatMap(boundBy));
    for (const target of nodes.flatMap(targetsOf))
      for (const node of nodesIn(target, ({ type }) => type === 'MemberExpression'))
        if (node.type === 'Identifier')
          this.#values.set(node.name, [...(this.#values.get(node.name) ?? []), known.get(node)]);
  }

  /** Whether an object at this place in the result can only be a row or a copy of one. */
  returnsRowAt(path: Path): boolean {
    return resultsOf(this.#run).every((node) => this.#isRow([node, path]));
  }

  #isRow([node, path]: Place, depth = 0): boolean {
    const sources = depth < DEPTH_MAX ? this.#sourcesOf(node, path) : undefined;
    return sources?.every((place) => place !== undefined && this.#isRow(place, depth + 1)) ?? false;
  }

  /** Whether a node calls a method of `tx` or of `tx(space)`. */
  usesTransaction(node: AnyNode): boolean {
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return false;
    return this.#isTransaction(node.callee.object) || this.#isSpace(node.callee.object);
  }

  /** Returns where the rows are in the result of a call, if it is one of a method of `tx(space)`. */
  rowsIn({ callee }: Pick<CallExpression, 'callee'>): Path | undefined {
    const isOfSpace = callee.type === 'MemberExpression' && this.#isSpace(callee.object);
    return isOfSpace ? ROWS_AT.get(keyOf(callee) ?? '') : undefined;
  }

  /** Returns the expressions from which a variable gets its values, as far as they are known. */
  valuesOf(node: AnyNode): AnyNode[] {
    const places = node.type === 'Identifier' ? this.#values.get(node.name) : undefined;
    return places?.flatMap((place) => place?.[0] ?? []) ?? [];
  }

  /** Returns the places that must all hold rows for this one to hold one, or undefined if they are not known. */
  #sourcesOf(node: AnyNode, path: Path): (Place | undefined)[] | undefined {
    switch (node.type) {
      case 'Literal':
        return [];
      case 'Identifier':
        if (node.name === 'undefined') return [];
        return this.#values
          .get(node.name)
          ?.map((place) => place && [place[0], [...place[1], ...path]]);
      case 'ConditionalExpression':
        return [node.consequent, node.alternate].map((each) => [each, path]);
      case 'LogicalExpression':
        return (node.operator === '&&' ? [node.right] : [node.left, node.right]).map((each) => [
          each,
          path,
        ]);
      case 'MemberExpression':
        return node.computed ? undefined : [[node.object, [keyOf(node) ?? '', ...path]]];
      case 'ArrayExpression':
        if (node.elements.length === 0) return undefined;
        return node.elements
          .filter((item) => item !== null)
          .map((item) =>
            item.type === 'SpreadElement' ? [item.argument, path] : [item, path.slice(1)],
          );
      case 'ObjectExpression':
        return sourcesInObject(node, path);
      case 'CallExpression':
        return this.#sourcesOfCall(node, path);
      default:
        return undefined;
    }
  }

  #sourcesOfCall(call: CallExpression, path: Path): Place[] | undefined {
    const { callee } = call;
    const [first] = call.arguments;
    if (dottedName(callee) === 'structuredClone') return first && [[first, path]];
    if (callee.type !== 'MemberExpression') return undefined;
    const method = keyOf(callee) ?? '';
    if (this.#isSpace(callee.object)) return hasRowAt(method, path) ? [] : undefined;
    if (KEEPS_ITEMS.includes(method)) return [[callee.object, path]];
    const mapper = mapperOf(call);
    return mapper && resultsOf(mapper).map((node) => [node, path.slice(1)]);
  }

  #isSpace(node: AnyNode): boolean {
    const opens = (each: AnyNode | undefined): boolean =>
      each?.type === 'CallExpression' && this.#isTransaction(each.callee);
    if (node.type !== 'Identifier') return opens(node);
    return this.#values.get(node.name)?.every((place) => opens(place?.[0])) ?? false;
  }

  #isTransaction(node: AnyNode): boolean {
    const [tx] = this.#run.params;
    return tx?.type === 'Identifier' && dottedName(node) === tx.name;
  }
}

function hasRowAt(method: string, path: Path): boolean {
  const steps = path.map((step) => (typeof step === 'number' ? 0 : step));
  return JSON.stringify(steps) === JSON.stringify(ROWS_AT.get(method));
}

function sourcesInObject(
  { properties }: ObjectExpression,
  [key, ...inside]: Path,
): Place[] | undefined {
  if (key === undefined) {
    const [spread, ...more] = properties.filter((each) => each.type === 'SpreadElement');
    return spread && more.length === 0 ? [[spread.argument, []]] : undefined;
  }
  const last = properties.findLast((each) => (keyOf(each) ?? key) === key);
  return last?.type === 'Property' && keyOf(last) === key ? [[last.value, inside]] : undefined;
}

function mapperOf({ callee, arguments: [first] }: CallExpression): FunctionNode | undefined {
  return keyOf(callee) === 'map' && first && isFunction(first) ? first : undefined;
}

/** Returns the patterns to which a node gives values. Whatever is put into a variable's value counts as one. */
function targetsOf(node: AnyNode): AnyNode[] {
  if (isFunction(node)) return node.params;
  if (node.type === 'VariableDeclarator') return [node.id];
  if (node.type === 'AssignmentExpression') return [rootOf(node.left)];
  if (node.type !== 'CallExpression') return [];
  if (dottedName(node.callee) === 'Object.assign') return node.arguments.slice(0, 1).map(rootOf);
  return ['push', 'unshift', 'splice', 'fill'].includes(keyOf(node.callee) ?? '')
    ? [rootOf(node.callee)]
    : [];
}

function rootOf(node: AnyNode): AnyNode {
  return node.type === 'MemberExpression' ? rootOf(node.object) : node;
}

/** Returns those of the patterns whose value is known. */
function boundBy(node: AnyNode): [AnyNode, Place][] {
  if (node.type === 'VariableDeclarator') return node.init ? [[node.id, [node.init, []]]] : [];
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return [];
  const [callback] = node.arguments;
  const visitsItems = ['map', 'filter'].includes(keyOf(node.callee) ?? '');
  const item = visitsItems && callback && isFunction(callback) ? callback.params[0] : undefined;
  return item === undefined ? [] : [[item, [node.callee.object, [0]]]];
}
