/**
 * Measures the longest write pause of one sharding key while its rows move to a second replica set. It uses real
 * processes: two single-instance storages, and a router that inserts, updates and deletes rows of that key.
 */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { startStateboard } from '../../support/servers/stateboard.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { renderFigure, renderTable } from '../render.ts';
import { describe, type Session } from '../session.ts';
import type { WriteReport } from '../targets/large-key-application.ts';
import { ask, isShared } from './rebalance.ts';

export interface LargeKeyFigure extends WriteReport {
  readonly rows: number;
  readonly seconds: number;
  /** Whether the new owner has exactly the rows and the acknowledged changes. */
  readonly isExact: boolean;
}

const APPLICATION = path.join(import.meta.dirname, '../targets/large-key-application.ts');
/** The key is in the last bucket. The first storage is drained, so every bucket moves. */
const BUCKETS = 10;
const AROUND_MS = 1000;
const PATIENCE_MS = 300_000;
const PAUSE_MS_MAX = 1000;

export async function runLargeKey(session: Session): Promise<readonly LargeKeyFigure[]> {
  const figures: LargeKeyFigure[] = [];
  for (let round = 0; round < session.options.rounds; round++) {
    try {
      figures.push(await measure(session));
    } catch (error) {
      session.note(`round ${round + 1}: ${describe(error)}`);
    }
  }
  return figures;
}

async function measure(session: Session): Promise<LargeKeyFigure> {
  const stateboard = await startStateboard();
  let cluster: LocalCluster | undefined;
  try {
    cluster = await LocalCluster.start({
      provider: stateboard.provider('/large-key'),
      storages: [1],
      bucketCount: BUCKETS,
      application: APPLICATION,
    });
    await cluster.addStorage(1, 0);
    const figure = await move(cluster, session.options.rows);
    session.say(JSON.stringify(figure));
    return figure;
  } finally {
    await cluster?.stop();
    await stateboard.stop();
  }
}

async function move(cluster: LocalCluster, rows: number): Promise<LargeKeyFigure> {
  const key = { bucketId: BUCKETS, rows };
  await ask(cluster, 'POST', '/fill', key);
  await ask(cluster, 'POST', '/writes', key);
  await delay(AROUND_MS);
  const beganMs = performance.now();
  await cluster.weigh(1, 1);
  await cluster.weigh(0, 0);
  await waitUntil('all buckets have moved', () => isShared(cluster), PATIENCE_MS);
  const seconds = (performance.now() - beganMs) / 1000;
  await delay(AROUND_MS);
  const report = (await ask(cluster, 'DELETE', '/writes')) as WriteReport;
  const found = (await ask(cluster, 'POST', '/totals', key)) as { rows: number; changes: number };
  // A failed write may have taken effect.
  const extra = found.changes - report.writes;
  const isExact = found.rows === rows && extra >= 0 && extra <= report.failed;
  return { ...report, rows, seconds, isExact };
}

export function renderLargeKey(figures: readonly LargeKeyFigure[]): string {
  const header = ['round', 'rows', 'to move', 'longest write pause', 'writes', 'failed', ''];
  const rows = figures.map((figure, index) => [
    `${index + 1}`,
    `${figure.rows}`,
    renderFigure(figure.seconds, 'seconds'),
    renderFigure(figure.pauseMs, 'ms'),
    `${figure.writes}`,
    `${figure.failed}`,
    verdictOf(figure),
  ]);
  return renderTable([header, ...rows], 1);
}

function verdictOf({ isExact, pauseMs }: LargeKeyFigure): string {
  if (!isExact) return 'THE ROWS DIFFER';
  return pauseMs < PAUSE_MS_MAX ? 'met' : `MISSED: < ${PAUSE_MS_MAX} ms`;
}
