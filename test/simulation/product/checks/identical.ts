/**
 * Identical: after each round every member has exactly its leader's rows, and a restore to such a quiet time has exactly
 * the rows that the cluster had then. The rows are read from the engines, so the receipts are compared too.
 * Each member's totals equal its rows.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { findTotalDifferences } from '../../../../runtime/src/storage/core/memory/totals/total-differences.ts';
import { registers } from '../../../lifecycle/fixtures/contended.ts';
import { CLIENT_TIMEOUT_MS, STATUS_LAG_MS, untilPasses } from '../../../lifecycle/patience.ts';
import type { Shape } from '../../../lifecycle/shape.ts';
import { PROBES } from '../../../lifecycle/workload.ts';
import type { Check, Run } from '../run.ts';
import { type Member, setsOf } from './truth.ts';

/** Each row as text, after the name of its space. */
type Rows = ReadonlySet<string>;

interface QuietTime {
  readonly fromMs: number;
  toMs: number;
  readonly version: string;
  readonly rows: Rows;
}

/** A restore has every write that was acknowledged this long before its time, as the manual says. */
const PRECISION_MS = 50;
const LAST_ROWS_ID = 1_000_000;
/** These spaces change without a client: sessions expire, and other system spaces hold timers and topology. */
const CHANGING = /^(session |_(?!idempotency_key ))/;
/** No migration or release changes the rows of these spaces. */
const LASTING = /^(register|list|_idempotency_key) /;

export class Identical implements Check {
  readonly name = 'Identical';
  readonly #run: Run;
  readonly #quiet: QuietTime[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  async verify(): Promise<void> {
    const { lifecycle } = this.#run;
    if (lifecycle.shape.isStalled) return;
    await this.#writeLastRows();
    const fromMs = Date.now() + PRECISION_MS;
    await untilPasses(
      'the members to have the same rows',
      () => this.#compareMembers(),
      STATUS_LAG_MS,
    );
    const version = versionOf(lifecycle.shape);
    this.#quiet.push({
      fromMs,
      toMs: Number.POSITIVE_INFINITY,
      version,
      rows: this.#clusterRows(),
    });
    await sleep(PRECISION_MS);
  }

  /** A step that destroys every copy of a replica set relies on the archive having this check's own rows too. */
  async awaitArchived(): Promise<void> {
    const { destination, cluster } = this.#run.lifecycle;
    const wantedMs = this.#quiet.at(-1)?.fromMs ?? 0;
    await untilPasses('the archive to have the last rows', async () =>
      assert.ok((await destination.reachMs(cluster.uuid)) >= wantedMs),
    );
  }

  /** Call it before anything writes again. */
  disturb(): void {
    const last = this.#quiet.at(-1);
    if (last !== undefined) last.toMs = Math.min(last.toMs, Date.now());
  }

  /** Compares a cluster that has just been restored to this time. */
  requireRestored(atMs: number): void {
    const run = this.#run;
    const quiet = this.#quiet.find(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
    if (quiet === undefined) return run.reach('a restore goes to a time among faults');
    const isSameCode = quiet.version === versionOf(run.lifecycle.shape);
    const compared = (rows: Rows): Rows =>
      new Set([...rows].filter((row) => isSameCode || LASTING.test(row)));
    requireSame(
      'The restored cluster',
      compared(this.#clusterRows()),
      'its source',
      compared(quiet.rows),
    );
    run.reach('a restore is compared row by row');
  }

  /** Ends each WAL with rows that are compared, where it would otherwise end with the release of a receipt. */
  async #writeLastRows(): Promise<void> {
    const { cluster, workload } = this.#run.lifecycle;
    const rows = Array.from({ length: PROBES }, (_, at) => ({
      id: LAST_ROWS_ID + at,
      value: workload.nextValue(),
    }));
    const space = (await cluster.client()).space(registers);
    assert.deepEqual((await space.replaceMany(rows, { timeoutMs: CLIENT_TIMEOUT_MS })).errors, []);
  }

  #compareMembers(): void {
    for (const { name, leader, members } of setsOf(this.#run).filter(
      ({ isStorage }) => isStorage,
    )) {
      assert.ok(leader !== undefined, `${name} has no leader.`);
      for (const member of members) requireTrueTotals(member);
      const rows = rowsOf(leader);
      for (const member of members.filter((one) => one !== leader)) {
        assert.deepEqual(
          member.storage.position,
          leader.storage.position,
          `${member.pod} is behind.`,
        );
        requireSame(member.pod, rowsOf(member), leader.pod, rows);
      }
    }
  }

  #clusterRows(): Rows {
    const leaders = setsOf(this.#run).flatMap(
      ({ isStorage, leader }) => (isStorage && leader) || [],
    );
    return new Set(
      leaders.flatMap((leader) => [...rowsOf(leader)]).filter((row) => !CHANGING.test(row)),
    );
  }
}

function versionOf({ migrations, declared, evolved }: Shape): string {
  return [migrations, declared, evolved].join(' ');
}

function rowsOf({ container, storage }: Member): Rows {
  const lines = container.process.run(() =>
    storage.copies.store.look((reader) =>
      reader
        .spaces()
        .flatMap(({ name }) => reader.select(name, []).map((row) => `${name} ${textOf(row)}`)),
    ),
  );
  return new Set(lines);
}

function requireTrueTotals({ container, storage, pod }: Member): void {
  const found = container.process.run(() => findTotalDifferences(storage.copies.store.engine));
  assert.deepEqual(found, [], `The totals of ${pod} differ from its rows: ${found.join('; ')}`);
}

function textOf(row: unknown): string {
  return JSON.stringify(row, (_, value: unknown) =>
    typeof value === 'bigint' ? inspect(value) : value,
  );
}

function requireSame(subject: string, found: Rows, other: string, expected: Rows): void {
  const [missing, extra] = [
    [...expected].filter((row) => !found.has(row)),
    [...found].filter((row) => !expected.has(row)),
  ];
  const shown = (rows: readonly string[]): string => rows.slice(0, 4).join(', ').slice(0, 400);
  assert.ok(
    missing.length + extra.length === 0,
    `${subject} has other rows than ${other}. It lacks ${missing.length} (${shown(missing)}), and has ${extra.length} more (${shown(extra)}).`,
  );
}
