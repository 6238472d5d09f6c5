/** Reads from the source of `run` how it builds its result. The source of its helpers is not available. */
import type { AnyNode } from 'acorn';
import type { Literal } from '../row-terms.ts';
import { listsFields } from './field-listings.ts';
import {
  type FunctionNode,
  isFunction,
  keyOf,
  nodesIn,
  parseCallback,
  resultsOf,
} from './parse-callback.ts';
import { type Path, RowFlow } from './row-flow.ts';

export interface RunSource {
  /** The objects that `run` builds, except inside the arguments of `tx`. */
  readonly literals: readonly Literal[];
  /** The keys of `literals`, sorted. */
  readonly keys: readonly string[];
  /** For each pattern such as `{ name, ...rest }`, the keys that it takes out. */
  readonly besideRest: readonly (readonly string[])[];
  /** Whether it turns the field names of a row into strings, as `Object.keys(row)` or `for…in` does. */
  readonly listsFields: boolean;
  /** Whether it calls a function that would notice a symbol on a row. */
  readonly seesSymbols: boolean;
  readonly returnsRowAt: (path: Path) => boolean;
}

const SEES_SYMBOLS = [
  'isDeepStrictEqual',
  'isEqual',
  'inspect',
  'ownKeys',
  'getOwnPropertySymbols',
];

const UNREADABLE: RunSource = {
  literals: [],
  keys: [],
  besideRest: [],
  listsFields: false,
  seesSymbols: false,
  returnsRowAt: () => false,
};

const known = new WeakMap<object, RunSource>();

export function readRun(run: object): RunSource {
  let source = known.get(run);
  if (source === undefined) {
    const { node, tokens } = parseCallback(run);
    source = node === undefined ? UNREADABLE : read(node, tokens);
    known.set(run, source);
  }
  return source;
}

function read(run: FunctionNode, tokens: readonly string[]): RunSource {
  const flow = new RowFlow(run);
  const nodes = nodesIn(run, (node) => flow.usesTransaction(node));
  const returned = new Set(resultsOf(run));
  for (const node of returned)
    for (const part of [...partsOf(node), ...flow.valuesOf(node)]) returned.add(part);
  const literals = nodes.flatMap((node) => literalOf(node, returned.has(node)) ?? []);
  return {
    literals,
    keys: [...new Set(literals.flatMap(({ keys }) => keys))].sort(),
    besideRest: nodes.flatMap((node) =>
      node.type === 'ObjectPattern' && node.properties.at(-1)?.type === 'RestElement'
        ? [keysOf(node.properties)]
        : [],
    ),
    listsFields: listsFields(run, flow, nodes),
    seesSymbols: tokens.some((token) => SEES_SYMBOLS.includes(token)),
    returnsRowAt: (path) => flow.returnsRowAt(path),
  };
}

function literalOf(node: AnyNode, isReturned: boolean): Literal | undefined {
  if (node.type === 'AssignmentExpression')
    return { keys: keysOf([node.left]), isOpen: true, isComputed: false, isReturned: false };
  if (node.type !== 'ObjectExpression') return undefined;
  const named = node.properties.filter(({ type }) => type === 'Property');
  const keys = keysOf(named);
  return {
    keys,
    isOpen: named.length < node.properties.length,
    isComputed: keys.length < named.length,
    isReturned,
  };
}

function keysOf(nodes: readonly AnyNode[]): string[] {
  return nodes.flatMap((node) => keyOf(node) ?? []);
}

/** Returns the expressions whose values become part of this one's. */
function partsOf(node: AnyNode): AnyNode[] {
  switch (node.type) {
    case 'ObjectExpression':
      return node.properties.flatMap((each) => (each.type === 'Property' ? each.value : []));
    case 'ArrayExpression':
      return node.elements.filter((item) => item !== null);
    case 'ConditionalExpression':
      return [node.consequent, node.alternate];
    case 'LogicalExpression':
      return [node.left, node.right];
    case 'CallExpression':
      return keyOf(node.callee) === 'map'
        ? node.arguments.flatMap((each) => (isFunction(each) ? resultsOf(each) : []))
        : [];
    default:
      return [];
  }
}
