/** Compares the counts that need no scan with a recomputation. The environment variable `RUNS` sets the number of seeds. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { inspect } from 'node:util';
import { decimal } from '../../net/core/values/decimal.ts';
import { compareValues, type Value } from '../../net/core/values/values.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction } from './local-space.ts';

const players = defineSpace({
  name: 'player',
  fields: {
    team: 'string',
    id: 'unsigned',
    board: 'unsigned',
    score: { type: 'integer', isNullable: true },
    name: { type: 'string', collation: 'unicode_ci' },
    prize: { type: 'decimal', isNullable: true },
    home: 'map',
  },
  primaryKey: ['team', 'id'],
  shardingKey: ['team'],
  indexes: {
    board_name: ['board', 'name'],
    board_score: ['board', 'score'],
    team_score: ['team', 'score'],
    score: ['score'],
    name: ['name'],
    prize: [{ field: 'prize', excludeNull: true }],
    floor: [{ field: 'home', path: 'floor', type: 'unsigned' }],
  },
});

type Row = Record<string, Value>;
type Condition = readonly [operator: string, operand: string, value: Value];

const BUCKETS = 8;
const TEAMS = Array.from({ length: BUCKETS }, (_, at) => `team ${at + 1}`);
/** Some rows of this key are in other buckets, where its functions do not see them. */
const STRAYING = 'team 2';
const NAMES = ['ann', 'Ann', 'Bób', 'bob', 'cy'];
const bucketOf = (team: Value | undefined): number => TEAMS.indexOf(team as string) + 1;

/** Each of these lists equalities, and then the operand that has bounds. */
const SHAPES = [['score'], ['board', 'score'], ['board', 'name'], ['name'], ['home.floor']];
const KEYED_SHAPES = [['id'], ['score'], ['score', 'id'], ['name', 'id']];

function anyValue(random: SeededRandom, operand: string): Value {
  if (operand === 'name') return random.pick(NAMES);
  if (operand === 'prize')
    return random.pick([decimal(`${random.integer(40)}.10`), random.integer(40) + 0.1, -Infinity]);
  if (random.chance(0.15)) return random.pick([null, -1, 2.5, Infinity, -Infinity]);
  return random.integer({ board: 3, id: 3000 }[operand] ?? 60);
}

function anyConditions(random: SeededRandom, shape: readonly string[]): readonly Condition[] {
  const conditions: Condition[] = [];
  for (const [at, operand] of shape.entries()) {
    const value = (): Value => anyValue(random, operand);
    const add = (...operators: string[]): unknown =>
      conditions.splice(random.integer(conditions.length + 1), 0, [
        random.pick(operators),
        operand,
        value(),
      ]);
    if (at === 0 && random.chance(0.2)) conditions.push(['in', operand, [value(), value()]]);
    else if (at < shape.length - 1) add('=');
    else {
      // The index on `prize` serves only the conditions that reject nil.
      if (operand === 'prize' || random.chance(0.7)) add('>', '>=', '=');
      for (let more = random.integer(3); more > 0; more--) add('<', '<=', '>');
    }
  }
  return conditions;
}

function matches(row: Row, [operator, operand, value]: Condition): boolean {
  if (operator === 'in') return (value as Value[]).some((one) => matches(row, ['=', operand, one]));
  const own = operand === 'home.floor' ? (row['home'] as Row)['floor'] : row[operand];
  const side = compareValues(own ?? null, value, operand === 'name' ? 'unicode_ci' : undefined);
  return operator.includes(side < 0 ? '<' : side > 0 ? '>' : '=');
}

class Trial {
  engine: MemoryEngine;
  rows = new Map<string, Row>();
  readonly hidden = new Set<number>();
  readonly #random: SeededRandom;

  constructor(engine: MemoryEngine, seed: number) {
    this.engine = engine;
    this.#random = new SeededRandom(seed);
  }

  transact(work: (tx: MemoryTransaction) => unknown, isKept = true): void {
    const before = new Map(this.rows);
    const tx = this.engine.begin();
    work(tx);
    if (isKept) tx.commit();
    else tx.rollback();
    if (!isKept) this.rows = before;
  }

  /** Returns how many writes have found the memory full. */
  write(writes: number, deletedShare: number): number {
    const random = this.#random;
    let refused = 0;
    this.transact((tx) => {
      const { format } = tx.space('player') ?? assert.fail();
      for (let n = 0; n < writes; n++) {
        const [team, id] = [random.pick(TEAMS), random.integer(3000)];
        const row: Row = {
          ...{ team, id, board: random.integer(3), name: random.pick(NAMES) },
          bucket_id:
            team === STRAYING && random.chance(0.1) ? 1 + random.integer(BUCKETS) : bucketOf(team),
          score: random.chance(0.1) ? null : random.integer(60) - 5,
          prize: random.chance(0.3) ? null : decimal(`${random.integer(40)}.1`),
          home: { floor: random.integer(60) },
        };
        try {
          if (random.chance(deletedShare)) {
            tx.delete('player', [team, id]);
            this.rows.delete(`${team} ${id}`);
          } else {
            tx.replace(
              'player',
              format.map(({ name }) => row[name]),
            );
            this.rows.set(`${team} ${id}`, row);
          }
        } catch (error) {
          assert.equal((error as { code?: string }).code, 'MEMORY_FULL');
          refused += 1;
        }
      }
      this.check(tx, 4);
    }, random.chance(0.8));
    return refused;
  }

  setStatus(bucketId: number, status: string): void {
    this.transact((tx) => tx.replace(BUCKET_SPACE, [bucketId, status, 1, null, null]));
    if (status === 'active' || status === 'sending') this.hidden.delete(bucketId);
    else this.hidden.add(bucketId);
  }

  check(tx: MemoryTransaction, queries: number): void {
    const random = this.#random;
    for (let n = 0; n < queries; n++) {
      const team = random.chance(0.4) ? random.pick(TEAMS) : undefined;
      const keyed = team && { fn: 'r.f', key: [team], bucketId: bucketOf(team) };
      const shape = random.pick(keyed ? KEYED_SHAPES : [...SHAPES, ['prize']]);
      const conditions = anyConditions(random, shape);
      tx.seen = random.pick([0, bucketOf(team)]);
      const meter = new CallMeter();
      const call = { fn: 'r.f', keyed: keyed || undefined, mayWrite: true, meter };
      const count = openTransaction(tx, call)(players).count(conditions as never);
      const isVisible = (id: number): boolean => id === tx.seen || !this.hidden.has(id);
      const expected = this.rows
        .values()
        .filter((row) => isVisible(row['bucket_id'] as number))
        .filter((row) => !team || (row['team'] === team && row['bucket_id'] === bucketOf(team)))
        .reduce((sum, row) => sum + Number(conditions.every((one) => matches(row, one))), 0);
      const scanned = team === STRAYING ? 0 : meter.scannedRows;
      assert.deepEqual([count, scanned], [expected, 0], inspect([team, conditions], { depth: 4 }));
    }
    tx.seen = 0;
  }

  checkAll(queries = 20): void {
    this.transact((tx) => {
      this.check(tx, queries);
      const sums = new Map<string, number>();
      for (const { team, score, bucket_id: bucketId, board } of this.rows.values()) {
        const group = JSON.stringify([team, score, bucketId]);
        if (!this.hidden.has(bucketId as number))
          sums.set(group, (sums.get(group) ?? 0) + (board as number));
      }
      for (const least of [0, 3, 9]) {
        const count = tx.count('player.boards', [least], { index: 'top', iterator: 'GT' });
        assert.equal(count, [...sums.values()].filter((sum) => sum > least).length);
      }
    });
  }

  restart(): void {
    const { payload } = this.engine.scan(undefined, Infinity);
    this.engine = new MemoryEngine();
    this.engine.beginLoad();
    this.engine.apply(payload.slice());
    this.engine.endLoad();
  }
}

async function start(seed: number, memoryBytes?: number): Promise<Trial> {
  const storage = new EngineStorage(memoryBytes);
  await createSpace(storage, players);
  const trial = new Trial(storage.engine, seed);
  trial.transact((tx) => {
    const indexes = [{ name: 'top', parts: ['board'] }];
    tx.createTotal('player', { name: 'boards', by: ['team', 'score'], sum: ['board'], indexes });
    tx.createSpace(BUCKET_SPACE, { format: bucketFormat });
    for (const index of bucketIndexes) tx.createIndex(BUCKET_SPACE, index);
  });
  for (let id = 1; id <= BUCKETS; id++) trial.setStatus(id, 'active');
  return trial;
}

describe('a count of an index range', () => {
  const seeds = Array.from({ length: Number(process.env['RUNS'] ?? 1) }, (_, at) => at + 1);

  it('scans no row, and is right through writes, rollbacks, moves, restarts and truncation', async () => {
    for (const seed of seeds) {
      const trial = await start(seed);
      while (trial.rows.size < 4000) trial.write(700, 0.1);
      trial.checkAll();
      for (const [at, status] of ['receiving', 'sending', 'sent', 'garbage'].entries()) {
        trial.setStatus(2 * at + 1, status);
        trial.checkAll();
      }
      for (let id = 1; id <= BUCKETS; id++) trial.setStatus(id, 'active');
      trial.restart();
      trial.checkAll();
      for (let round = 0; round < 3; round++) trial.write(2000, 0.9);
      for (const isKept of [false, true]) {
        trial.transact((tx) => {
          tx.truncate('player');
          trial.rows.clear();
          trial.check(tx, 4);
        }, isKept);
        trial.write(300, 0.1);
        trial.checkAll();
      }
    }
  });

  it('is right when the memory is full', async () => {
    for (const seed of seeds) {
      const trial = await start(seed, 2 * 1024 * 1024);
      for (let refused = 0; refused < 300;) refused += trial.write(700, 0.1);
      assert.ok(trial.rows.size > 100);
      trial.checkAll();
    }
  });
});
