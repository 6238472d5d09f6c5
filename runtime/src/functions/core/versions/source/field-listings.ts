/**
 * Finds out whether `run` turns the field names of a row into strings.
 *
 * `RowFlow` proves that a value must be a row. Here it is enough that it may be one, so this follows rows through loops,
 * patterns, callbacks and local functions too. It ignores scopes and the order of statements.
 */
import type { AnyNode, CallExpression, NewExpression } from 'acorn';
import {
  dottedName,
  type FunctionNode,
  isFunction,
  keyOf,
  nodesIn,
  resultsOf,
} from './parse-callback.ts';
import type { RowFlow } from './row-flow.ts';

/** The places in a value that may hold rows. Each is a list of steps, and an empty one is the value itself. */
type Places = readonly (readonly string[])[];

/** This step stands for any item of a collection, and for a computed key. */
const ANY = '*';
/** A variable may contain itself. */
const STEPS_MAX = 4;

/** The functions that list the keys of their argument. Libraries such as Lodash use the same names. */
const LISTS_KEYS = [
  'keys',
  'entries',
  'toPairs',
  'ownKeys',
  'getOwnPropertyNames',
  'getOwnPropertyDescriptors',
  'URLSearchParams',
];
/** The functions that write the keys at every depth of their arguments into a string. */
const PRINTS_KEYS = ['stringify', 'inspect'];
const COPIES = ['structuredClone', 'assign', 'freeze', 'from', 'Set'];

type Build = (items: Places, mapped: Places) => Places;
const named = (names: string, build: Build): [string, Build][] =>
  names.split(' ').map((name) => [name, build]);
const flattened = (items: Places): Places => under([...items, ...inside(items, ANY)], ANY);

/** Where the functions of collections put the items that they are given, and the results of their callbacks. */
const COLLECTIONS: ReadonlyMap<string, Build> = new Map([
  ...named(
    'filter slice splice sort toSorted reverse toReversed concat take drop toArray values',
    (items) => under(items, ANY),
  ),
  ...named('find findLast at pop shift get', (items) => items),
  ...named('entries groupBy', (items) => under(under(items, ANY), ANY)),
  ...named('fromEntries', (pairs) => under(inside(pairs, ANY), ANY)),
  // A map is read by key, but iterated in pairs.
  ...named('Map flat', flattened),
  ...named('next', (items) => under(items, 'value')),
  ...named('map', (_items, mapped) => under(mapped, ANY)),
  ...named('flatMap', (_items, mapped) => flattened(mapped)),
]);
const ADDS_ITEMS = ['push', 'unshift', 'add', 'set'];

/** `examined` are the nodes of `run` in which a listing counts. */
export function listsFields(
  run: FunctionNode,
  flow: RowFlow,
  examined: readonly AnyNode[],
): boolean {
  const rows = new PossibleRows(run, flow);
  const isListed = (lister: AnyNode, places: Places): boolean =>
    (LISTS_KEYS.includes(nameOf(lister)) && places.some((steps) => steps.length === 0)) ||
    ((PRINTS_KEYS.includes(nameOf(lister)) || dottedName(lister) === 'util.format') &&
      places.length > 0);
  return examined.some((node) => {
    if (node.type === 'ForInStatement')
      return rows.in(node.right).some((steps) => steps.length === 0);
    if (!isCall(node)) return false;
    const items = inside(rows.inReceiver(node), ANY);
    return node.arguments.some(
      (each) => isListed(node.callee, rows.in(each)) || isListed(each, items),
    );
  });
}

class PossibleRows {
  readonly #flow: RowFlow;
  /** The places for each variable, by their text. */
  readonly #variables = new Map<string, Map<string, readonly string[]>>();
  readonly #functions = new Map<string, FunctionNode>();
  #count = 0;

  constructor(run: FunctionNode, flow: RowFlow) {
    this.#flow = flow;
    const nodes = nodesIn(run);
    for (const node of nodes) {
      if (node.type === 'FunctionDeclaration' && node.id) this.#functions.set(node.id.name, node);
      if (node.type === 'VariableDeclarator' && node.init && isFunction(node.init))
        this.#functions.set(nameOf(node.id), node.init);
    }
    for (let before = -1; before !== this.#count; ) {
      before = this.#count;
      for (const node of nodes) this.#follow(node);
    }
  }

  in(node: AnyNode | null | undefined): Places {
    switch (node?.type) {
      case 'Identifier':
        return this.#known(node.name);
      case 'ChainExpression':
        return this.in(node.expression);
      case 'AssignmentExpression':
        return this.in(node.right);
      case 'ConditionalExpression':
        return [...this.in(node.consequent), ...this.in(node.alternate)];
      case 'LogicalExpression':
        return [...(node.operator === '&&' ? [] : this.in(node.left)), ...this.in(node.right)];
      case 'MemberExpression':
        return inside(this.in(node.object), stepOf(node));
      case 'SpreadElement':
        return inside(this.in(node.argument), ANY);
      case 'ArrayExpression':
        return node.elements.flatMap((item) => under(this.in(item), ANY));
      case 'ObjectExpression':
        return node.properties.flatMap((each) =>
          each.type === 'Property'
            ? under(this.in(each.value), stepOf(each))
            : this.in(each.argument),
        );
      case 'CallExpression':
      case 'NewExpression':
        return this.#inResult(node);
      default:
        return [];
    }
  }

  inReceiver({ callee }: Call): Places {
    return callee.type === 'MemberExpression' ? this.in(callee.object) : [];
  }

  #inResult(call: Call): Places {
    const path = this.#flow.rowsIn(call);
    if (path !== undefined) return [path.map((step) => (typeof step === 'number' ? ANY : step))];
    const name = nameOf(call.callee);
    const given = (): Places => call.arguments.flatMap((each) => this.in(each));
    const mapped = (): Places => call.arguments.flatMap((each) => this.#returnedBy(each));
    if (name === 'reduce') return mapped();
    if (COPIES.includes(name)) return [...given(), ...under(mapped(), ANY)];
    const items = (): Places => inside([...this.inReceiver(call), ...given()], ANY);
    const build = COLLECTIONS.get(name);
    return build === undefined ? this.#returnedBy(call.callee) : build(items(), mapped());
  }

  /** Records what a node puts into variables, parameters and results. */
  #follow(node: AnyNode): void {
    if (isFunction(node))
      this.#record(
        resultName(node),
        resultsOf(node).flatMap((each) => this.in(each)),
      );
    else if (node.type === 'VariableDeclarator') this.#bind(node.id, this.in(node.init));
    else if (node.type === 'AssignmentExpression') this.#bind(node.left, this.in(node.right));
    else if (node.type === 'ForOfStatement')
      this.#bind(node.left, inside(this.in(node.right), ANY));
    else if (isCall(node)) this.#followCall(node);
  }

  #followCall(call: Call): void {
    const { callee, arguments: given } = call;
    const name = nameOf(callee);
    for (const [at, param] of this.#functionOf(callee)?.params.entries() ?? [])
      this.#bind(param, this.in(given[at]));
    if (callee.type !== 'MemberExpression') return;
    if (ADDS_ITEMS.includes(name))
      this.#bind(
        callee.object,
        given.flatMap((each) => under(this.in(each), ANY)),
      );
    const items = inside(name === 'from' ? this.in(given[0]) : this.inReceiver(call), ANY);
    for (const each of given)
      this.#bind(this.#functionOf(each)?.params[name === 'reduce' ? 1 : 0], items);
  }

  #bind(target: AnyNode | null | undefined, places: Places): void {
    switch (target?.type) {
      case 'Identifier':
        return this.#record(target.name, places);
      case 'VariableDeclaration':
        return this.#bind(target.declarations[0]?.id, places);
      case 'AssignmentPattern':
        return this.#bind(target.left, places);
      case 'MemberExpression':
        return this.#bind(target.object, under(places, stepOf(target)));
      case 'ArrayPattern':
      case 'ObjectPattern':
        for (const part of target.type === 'ArrayPattern' ? target.elements : target.properties) {
          if (part?.type === 'RestElement') this.#bind(part.argument, places);
          else if (part?.type === 'Property') this.#bind(part.value, inside(places, stepOf(part)));
          else this.#bind(part, inside(places, ANY));
        }
        return;
      default:
    }
  }

  #record(name: string, places: Places): void {
    const known = this.#variables.get(name) ?? new Map<string, readonly string[]>();
    const before = known.size;
    for (const steps of places)
      if (steps.length <= STEPS_MAX) known.set(JSON.stringify(steps), steps);
    this.#variables.set(name, known);
    this.#count += known.size - before;
  }

  #known(name: string): Places {
    return [...(this.#variables.get(name)?.values() ?? [])];
  }

  #returnedBy(node: AnyNode): Places {
    const callback = this.#functionOf(node);
    return callback === undefined ? [] : this.#known(resultName(callback));
  }

  #functionOf(node: AnyNode): FunctionNode | undefined {
    if (isFunction(node)) return node;
    return node.type === 'Identifier' ? this.#functions.get(node.name) : undefined;
  }
}

type Call = CallExpression | NewExpression;

function isCall(node: AnyNode): node is Call {
  return node.type === 'CallExpression' || node.type === 'NewExpression';
}

/** A function's results are kept like a variable, under a name that no variable can have. */
function resultName({ start }: FunctionNode): string {
  return String(start);
}

/** Returns the last name of a callee such as `Object.keys`. */
function nameOf(node: AnyNode): string {
  return node.type === 'Identifier' ? node.name : (keyOf(node) ?? '');
}

function stepOf(node: AnyNode): string {
  const key = keyOf(node) ?? ANY;
  return /^\d+$/.test(key) ? ANY : key;
}

/** Returns the places within a member of the value. The members of a row are not rows. */
function inside(places: Places, step: string): Places {
  const matches = ([first]: readonly string[]): boolean =>
    first !== undefined && (first === step || first === ANY || step === ANY);
  return places.filter(matches).map((steps) => steps.slice(1));
}

function under(places: Places, step: string): Places {
  return places.map((steps) => [step, ...steps]);
}
