/** Runs the same random requests on path and multikey indexes here and in a real Tarantool, and compares the results. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { ClusterError } from '../../runtime/src/foundation/errors.ts';
import { decode } from '../../runtime/src/net/core/msgpack/decode.ts';
import { encode } from '../../runtime/src/net/core/msgpack/encode.ts';
import type { Tuple, Value } from '../../runtime/src/net/core/values/values.ts';
import type {
  IteratorType,
  Transaction,
  UpdateOperation,
} from '../../runtime/src/storage/core/engine.ts';
import { MemoryEngine } from '../../runtime/src/storage/core/memory/memory-engine.ts';
import type { IndexDefinition } from '../../runtime/src/storage/core/spaces/space-definition.ts';
import {
  documentFormat,
  documentIndexes,
  RandomDocuments,
} from '../../runtime/src/test-doubles/path-indexes/random-documents.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { findConnector } from './connectors/install.ts';

const SCRIPT = path.join(import.meta.dirname, 'fixtures/path-indexes.lua');
const STEPS = 3000;
const ITERATORS: readonly IteratorType[] = ['EQ', 'REQ', 'GE', 'GT', 'LE', 'LT'];

/** A method of a space or an index in Lua, and the same request for the engine. */
interface Step {
  readonly call: string;
  readonly index?: string;
  readonly args: readonly unknown[];
  readonly run: (tx: Transaction) => unknown;
}

function randomWrite(random: RandomDocuments): Step {
  const how = random.below(10);
  if (how < 5) {
    const call = random.pick(['insert', 'replace'] as const);
    const row = how === 0 ? random.misfit() : random.row();
    return { call, args: [row], run: (tx) => tx[call]('s', row) };
  }
  const field = 1 + random.below(documentFormat.length - 1);
  const value = (random.below(5) === 0 ? random.misfit() : random.row())[field];
  const name = documentFormat[field]!.name;
  const operations: UpdateOperation[] = [['=', name, value]];
  const index = random.pick(['primary', 'primary', 'serial']);
  const key = index === 'primary' ? [random.id()] : random.key(index);
  const onRow = (work: (tx: Transaction, id: Tuple) => unknown) => (tx: Transaction) => {
    const row = tx.get('s', key, index);
    return row && work(tx, row.slice(0, 1));
  };
  if (how === 9)
    return { call: 'delete', index, args: [key], run: onRow((tx, id) => tx.delete('s', id)) };
  return {
    call: 'update',
    index,
    args: [key, operations],
    run: onRow((tx, id) => tx.update('s', id, operations)),
  };
}

function randomRead(random: RandomDocuments): Step {
  const index = random.pick(documentIndexes.slice(1)).name;
  const full = random.key(index);
  const call = random.pick(['select', 'select', 'count', 'min', 'max', 'get'] as const);
  if (call === 'get') {
    const unique = random.pick(['zip', 'serial']);
    const key = random.key(unique);
    return { call, index: unique, args: [key], run: (tx) => tx.get('s', key, unique) };
  }
  const key = full.slice(0, random.below(5));
  if (call === 'min' || call === 'max')
    return { call, index, args: [key], run: (tx) => tx[call]('s', key, index) };
  const page = call === 'select' && { limit: 1 + random.below(20), offset: random.below(3) };
  const options = { iterator: random.pick(ITERATORS), ...page };
  return {
    call,
    index,
    args: [key, options],
    run: (tx) => tx[call]('s', key, { ...options, index }),
  };
}

function inTarantool(indexes: readonly IndexDefinition[], steps: readonly Step[]): unknown[] {
  const plan = {
    format: documentFormat,
    indexes: indexes.map(({ name, unique, parts }) => [
      name,
      {
        unique,
        parts: parts.map(({ field, isNullable, ...part }) => ({
          ...part,
          field: field + 1,
          is_nullable: isNullable,
        })),
      },
    ]),
    steps: steps.map(({ run: _run, ...step }) => step),
  };
  const cwd = mkdtempSync(path.join(tmpdir(), 'tonearm-paths-'));
  try {
    writeFileSync(path.join(cwd, 'plan'), encode(plan as unknown as Value));
    return decode(
      execFileSync('tarantool', [SCRIPT, 'plan'], { cwd, maxBuffer: 2 ** 28 }),
    ) as unknown[];
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

function outcomeOf(step: Step, tx: Transaction): unknown {
  try {
    return [step.run(tx) ?? null];
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return error.protocolNumber;
  }
}

describe('path and multikey indexes', { skip: findConnector('net.box') === undefined }, () => {
  for (const [seed, rows] of [
    [1, 8],
    [2, 60],
    [3, 600],
  ] as const) {
    it(`give the results and error numbers of Tarantool, with up to ${rows} rows`, () => {
      const random = new RandomDocuments(new SeededRandom(seed), rows);
      const steps = Array.from({ length: STEPS }, () =>
        random.below(2) === 0 ? randomWrite(random) : randomRead(random),
      );
      const tx = new MemoryEngine().begin();
      tx.createSpace('s', { format: documentFormat });
      const indexes = documentIndexes.map((index) => tx.createIndex('s', index));
      const expected = inTarantool(indexes, steps);
      for (const [at, step] of steps.entries())
        assert.deepEqual(
          { at, step, outcome: outcomeOf(step, tx) },
          { at, step, outcome: expected[at] },
        );
      // These are the numbers of a duplicate key, a wrong type and a missing value.
      assert.deepEqual(new Set(expected.filter(Number.isInteger)), new Set([3, 23, 39]));
    });
  }
});
