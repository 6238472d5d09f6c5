/**
 * Generates code for the objects that a process encodes and decodes most often: inputs, rows and results.
 *
 * A *shape* is an ordered list of property names. Code that serves all shapes is slow, because V8 must look up every name
 * in every object. So each frequent shape gets functions of its own that read, write and build an object (`shape-code.ts`).
 *
 * A codec guesses the shape of a map from earlier ones. If it is wrong, it follows the names down a tree of the shapes, in
 * which a child has one more name than its parent, and goes on with the general code wherever the tree ends. It never
 * reads a value twice.
 *
 * - Shapes are found by sampling the maps that had no code. A shape gets its code after about 250 uses.
 * - Code is never discarded or replaced, and a tree has a fixed budget. Once that is spent, new shapes use the general
 *   code. So do all shapes in a process that forbids code generation.
 */
import { encode } from './encode.ts';
import type { RecentExtension } from './recent-extension.ts';
import { generateCode, type ShapeCode } from './shape-code.ts';

export type Code = ShapeCode<Shape>;

/** Where a value stands, such as under one key of a shape, with guesses about the next value there. */
export interface Place {
  readonly name: string;
  /** The last short string that was decoded here. Many repeat, and comparing one is cheaper than making it. */
  lastText: string;
  lastExtension: RecentExtension | undefined;
  /** The code of the last object that was encoded here, or in an array here. */
  lastCode: Code | undefined;
}

export interface ShapeLimits {
  /** The most shapes that get code. */
  readonly shapes: number;
  /** The most characters that the names of those shapes have together, counting one more for each name. */
  readonly characters: number;
  /** One in this many maps without code is sampled. */
  readonly sampleEvery: number;
  /** A shape gets its code once it has been sampled this often. */
  readonly samples: number;
}

/** The sampling interval is a prime, so that it rarely falls in step with the maps of a repeated call. */
const LIMITS: ShapeLimits = { shapes: 512, characters: 32_768, sampleEvery: 31, samples: 8 };
/** The counts start over when this many shapes have one. Maps whose names are data, such as ids, rarely recur by then. */
const CANDIDATES_MAX = 256;
const SHAPE_NAMES_MAX = 128;
const SHAPE_CHARACTERS_MAX = 2048;

/** A node of the tree. It also stands for the last of its names, as a key. */
export class Shape implements Place {
  readonly names: readonly string[];
  /** The last of `names`. */
  readonly name: string;
  /** `name` in MessagePack. */
  readonly bytes: Uint8Array;
  readonly children: Map<string, Shape> = new Map();
  /** It is undefined for a shape that is only the beginning of others. */
  code: Code | undefined;
  lastText = '';
  lastExtension: RecentExtension | undefined;
  lastCode: Code | undefined;

  constructor(names: readonly string[]) {
    this.names = names;
    this.name = names.at(-1) ?? '';
    this.bytes = encode(this.name).slice();
  }
}

export class ShapeTree {
  readonly root: Shape = new Shape([]);
  /** The code of the last map that was decoded, by a hash of its beginning. */
  readonly guesses: (Code | undefined)[] = Array.from({ length: 256 }, () => undefined);
  readonly #limits: ShapeLimits;
  /** How often each shape has been sampled, by its names in JSON. */
  readonly #candidates = new Map<string, number>();
  #shapesLeft: number;
  #charactersLeft: number;
  #misses = 0;

  constructor(limits: Partial<ShapeLimits> = {}) {
    this.#limits = { ...LIMITS, ...limits };
    this.#shapesLeft = this.#limits.shapes;
    this.#charactersLeft = this.#limits.characters;
  }

  /** Returns the code for these distinct names. If there is none yet, the call counts towards generating it. */
  codeOf(names: readonly string[]): Code | undefined {
    const code = this.#find(names);
    if (code === undefined && this.#isDue(names.length)) this.#sample(names);
    return code;
  }

  /** Counts a map that was decoded without code. It had `size` entries. */
  missed(map: object, size: number): void {
    if (this.#isDue(size)) this.#sample(Object.keys(map));
  }

  #find(names: readonly string[]): Code | undefined {
    let shape: Shape | undefined = this.root;
    for (let at = 0; at < names.length && shape !== undefined; at++)
      shape = shape.children.get(names[at] as string);
    return shape?.code;
  }

  #isDue(size: number): boolean {
    if (this.#shapesLeft === 0 || size > this.#charactersLeft) return false;
    if (size === 0 || size > SHAPE_NAMES_MAX) return false;
    this.#misses = (this.#misses + 1) % this.#limits.sampleEvery;
    return this.#misses === 0;
  }

  #sample(names: readonly string[]): void {
    // A decoder also misses a known shape if its keys are encoded in an unusual way or order.
    if (charactersOf(names) > this.#charactersLeft || !canHaveCode(names)) return;
    if (this.#find(names) !== undefined) return;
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
    this.#charactersLeft -= charactersOf(names);
    let shape = this.root;
    const keys = names.map((name) => {
      const child = shape.children.get(name) ?? new Shape([...shape.names, name]);
      shape.children.set(name, child);
      return (shape = child);
    });
    try {
      shape.code = generateCode(keys);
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
 * bytes it remembers. Assigning `__proto__` would change the prototype.
 */
function canHaveCode(names: readonly string[]): boolean {
  return (
    charactersOf(names) <= SHAPE_CHARACTERS_MAX &&
    names.every((name) => name.isWellFormed() && !name.includes('\ufffd') && name !== '__proto__')
  );
}

function charactersOf(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + name.length + 1, 0);
}
