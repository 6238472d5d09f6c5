/**
 * Generates code for the objects that a process encodes and decodes most often: inputs, rows and results.
 *
 * A *shape* is an ordered list of property names. Code that serves all shapes is slow, because V8 must look up every name
 * in every object. So each frequent shape gets two small functions of its own, one that builds an object from its values,
 * and one that visits an object's properties. These never look at a value, which leaves all conversions and errors to the
 * general code.
 *
 * The shapes form a tree, in which a child has one more name than its parent. A codec follows the names of a map down the
 * tree, and goes on with the general code wherever the tree ends, so it never reads a value twice.
 *
 * - Shapes are found by sampling the maps that had no code. A shape gets its code after about 250 uses.
 * - Names are passed to the code as values. Its source depends only on how many there are.
 * - Code is never discarded or replaced, and a tree has a fixed budget. Once that is spent, new shapes use the general
 *   code. So do all shapes in a process that forbids code generation.
 */
import { encode } from './encode.ts';

/** Returns a number, such as how many properties it has written. */
export type Visitor<State> = (state: State, key: Shape, value: unknown, depth: number) => number;

export interface ShapeCode {
  /** Returns a plain object that has these values under the shape's names. */
  readonly build: <Item>(values: readonly Item[]) => Record<string, Item>;
  /** Reads each property once, in order, and passes it to `visitor` before it reads the next. Returns the sum of the results. */
  readonly visit: <State>(
    object: object,
    visitor: Visitor<State>,
    state: State,
    depth: number,
  ) => number;
}

export interface ShapeLimits {
  /** The most shapes that get code. */
  readonly shapes: number;
  /** The most names that those shapes have together. */
  readonly names: number;
  /** One in this many maps without code is sampled. */
  readonly sampleEvery: number;
  /** A shape gets its code once it has been sampled this often. */
  readonly samples: number;
}

/** The sampling interval is a prime, so that it rarely falls in step with the maps of a repeated call. */
const LIMITS: ShapeLimits = { shapes: 512, names: 8192, sampleEvery: 31, samples: 8 };
/** The counts start over when this many shapes have one. Maps whose names are data, such as ids, rarely recur by then. */
const CANDIDATES_MAX = 256;
export const SHAPE_NAMES_MAX = 128;
const SHAPE_CHARACTERS_MAX = 2048;

/** A node of the tree. It also stands for the last of its names, as a key. */
export class Shape {
  readonly names: readonly string[];
  /** The last of `names`. */
  readonly name: string;
  /** `name` in MessagePack. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly children: Map<string, Shape> = new Map();
  /** It is undefined for a shape that is only the beginning of others. */
  code: ShapeCode | undefined;
  /** The child that was used last. It is a guess, which saves a lookup if it is right. */
  likelyChild: Shape | undefined;
  /** The first key of the map that was last decoded within this key's value. It is a guess too. */
  likelyInner: Shape | undefined;

  constructor(names: readonly string[]) {
    this.names = names;
    this.name = names.at(-1) ?? '';
    this.bytes = encode(this.name).slice();
    this.view = new DataView(this.bytes.buffer);
  }

  child(name: string): Shape | undefined {
    const likely = this.likelyChild;
    return likely?.name === name ? likely : (this.likelyChild = this.children.get(name));
  }
}

export class ShapeTree {
  readonly root: Shape = new Shape([]);
  readonly #limits: ShapeLimits;
  /** How often each shape has been sampled, by its names in JSON. */
  readonly #candidates = new Map<string, number>();
  #shapesLeft: number;
  #namesLeft: number;
  #misses = 0;

  constructor(limits: Partial<ShapeLimits> = {}) {
    this.#limits = { ...LIMITS, ...limits };
    this.#shapesLeft = this.#limits.shapes;
    this.#namesLeft = this.#limits.names;
  }

  /** Returns the code for these distinct names. If there is none yet, the call counts towards generating it. */
  codeOf(names: readonly string[]): ShapeCode | undefined {
    const code = this.#find(names);
    if (code === undefined && this.#isDue(names.length)) this.#sample(names);
    return code;
  }

  /** Counts a map that was decoded without code. It had `size` entries. */
  missed(map: object, size: number): void {
    if (this.#isDue(size)) this.#sample(Object.keys(map));
  }

  #find(names: readonly string[]): ShapeCode | undefined {
    let shape: Shape | undefined = this.root;
    for (let at = 0; at < names.length && shape !== undefined; at++)
      shape = shape.child(names[at] as string);
    return shape?.code;
  }

  #isDue(size: number): boolean {
    if (this.#shapesLeft === 0 || size > this.#namesLeft) return false;
    if (size === 0 || size > SHAPE_NAMES_MAX) return false;
    this.#misses = (this.#misses + 1) % this.#limits.sampleEvery;
    return this.#misses === 0;
  }

  #sample(names: readonly string[]): void {
    // A decoder also misses a known shape if its keys are encoded in an unusual way or order.
    if (!canHaveCode(names) || this.#find(names) !== undefined) return;
    const id = JSON.stringify(names);
    const count = (this.#candidates.get(id) ?? 0) + 1;
    if (count >= this.#limits.samples) {
      this.#candidates.delete(id);
      return this.#add(names);
    }
    if (count === 1 && this.#candidates.size >= CANDIDATES_MAX) this.#candidates.clear();
    this.#candidates.set(id, count);
  }

  /** The watchdog can stop a run between any two statements, so the budget is charged first and the code is set last. */
  #add(names: readonly string[]): void {
    this.#shapesLeft -= 1;
    this.#namesLeft -= names.length;
    let shape = this.root;
    const keys = names.map((name) => {
      const child = shape.children.get(name) ?? new Shape([...shape.names, name]);
      shape.children.set(name, child);
      return (shape = child);
    });
    try {
      shape.code = generate(keys);
    } catch (error) {
      // Node throws this under `--disallow-code-generation-from-strings`.
      if (!(error instanceof EvalError)) throw error;
      this.#shapesLeft = 0;
    }
  }
}

/** The shapes of inputs, results and the maps within rows. */
export const valueShapes: ShapeTree = new ShapeTree();

/**
 * The general code must see a name with an unpaired surrogate, which it rejects, and one with U+FFFD, whose original
 * bytes it remembers.
 */
function canHaveCode(names: readonly string[]): boolean {
  return (
    names.reduce((sum, name) => sum + name.length, 0) <= SHAPE_CHARACTERS_MAX &&
    names.every((name) => name.isWellFormed() && !name.includes('\ufffd'))
  );
}

let generated = 0;

/** A computed key is an own property even for `__proto__`. */
function generate(keys: readonly Shape[]): ShapeCode {
  const constants = keys.map((_, at) => `const key${at} = keys[${at}], name${at} = key${at}.name;`);
  const properties = keys.map((_, at) => `[name${at}]: values[${at}]`);
  const visits = keys.map((_, at) => `visitor(state, key${at}, object[name${at}], depth)`);
  // V8 shares its type feedback among functions with the same source, so each shape gets a number of its own.
  generated += 1;
  const source = `// ${generated}
    ${constants.join('\n')}
    return {
      build: (values) => ({ ${properties.join(', ')} }),
      visit: (object, visitor, state, depth) => ${visits.join(' + ')},
    };`;
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- The source is built from numbers only.
  return (new Function('keys', source) as (keys: readonly Shape[]) => ShapeCode)(keys);
}
