/**
 * The application for the `pauses` suite. It has the usual benchmark space, and routes that run long operations and
 * report how long the event loop stalled.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { runCluster } from '@tonearm/runtime';
import { defineRole } from '@tonearm/runtime/role';
import { z } from 'zod';
import { inSlices } from '../../../runtime/src/foundation/async/slices.ts';
import { systemClock } from '../../../runtime/src/foundation/clock.ts';
import { MemoryEngine } from '../../../runtime/src/storage/core/memory/memory-engine.ts';
import { employee } from './employee-space.ts';

const RESOLUTION_MS = 1;
/** The rows of a dropped space are freed in time slices of this length, as a real instance does it. */
const SLICE_MS = 2;
const ROWS_PER_STEP = 1000;
const SELECTED = 100_000;

const loop = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
loop.enable();

const fillSchema = z.object({ rows: z.number() });
const endSchema = z.object({ how: z.enum(['drop', 'truncate']) });

/** A separate engine for measuring the drop of a space, because a role cannot drop one in the instance's own engine. */
let beside = new MemoryEngine();

const pauses = defineRole({
  name: 'bench.employees',

  async applyConfig(context, _config, { isLeader }) {
    if (isLeader) await context.createSpace(employee);
  },

  init(context) {
    context.http.register(async (app) => {
      app.post('/bench/pauses', async () => {
        const seen = { maxMs: loop.max / 1e6, p999Ms: loop.percentile(99.9) / 1e6 };
        loop.reset();
        return seen;
      });
      app.post('/bench/index', async () => {
        const index = { name: 'salary_name', unique: true, parts: ['salary', 'employee_id'] };
        await context.createSpace({ ...employee, indexes: [...employee.indexes, index] });
        return {};
      });
      app.post('/bench/count', async () => ({ count: await context.space('employee').count() }));
      app.post('/bench/select', async () => {
        const found = await context.space('employee').select({ limit: SELECTED });
        return { count: found.length };
      });
      app.post('/bench/fill', async ({ body }) => {
        beside = new MemoryEngine();
        await fill(beside, fillSchema.parse(body).rows);
        return {};
      });
      app.post('/bench/end', async ({ body }) => {
        const { how } = endSchema.parse(body);
        const transaction = beside.begin();
        if (how === 'drop') transaction.dropSpace('employee');
        else transaction.truncate('employee');
        transaction.commit();
        beside.rows.take();
        return free(beside);
      });
      app.post('/bench/thin', async ({ body }) => {
        await thin(beside, fillSchema.parse(body).rows);
        return {};
      });
      app.post('/bench/compact', () => free(beside));
    });
  },
});

async function free(engine: MemoryEngine): Promise<{ readonly tupleBytes: number }> {
  const slices = { clock: systemClock, sliceMs: SLICE_MS, pauseRatio: 1 };
  await inSlices(() => engine.collectGarbage(), slices);
  return { tupleBytes: engine.memory.arena.tupleBytes };
}

function idOf(n: number): number {
  return Math.imul(n, 0x9e37_79b1) >>> 0;
}

/** Deletes every second row, which leaves every page half full. */
async function thin(engine: MemoryEngine, rows: number): Promise<void> {
  for (let at = 0; at < rows; at += ROWS_PER_STEP) {
    const transaction = engine.begin();
    for (let n = at; n < Math.min(rows, at + ROWS_PER_STEP); n += 2) {
      transaction.delete(employee.name, [`e${idOf(n)}-${n}`]);
    }
    transaction.commit();
    engine.rows.take();
    await delay(0);
  }
}

async function fill(engine: MemoryEngine, rows: number): Promise<void> {
  const schema = engine.begin();
  schema.createSpace(employee.name, { format: employee.format });
  for (const index of employee.indexes) schema.createIndex(employee.name, index);
  schema.commit();
  for (let at = 0; at < rows; at += ROWS_PER_STEP) {
    const transaction = engine.begin();
    for (let n = at; n < Math.min(rows, at + ROWS_PER_STEP); n++) {
      const id = idOf(n);
      transaction.insert(employee.name, [id % 3000, `e${id}-${n}`, 'Jane', 'Sales', 'Clerk', n]);
    }
    transaction.commit();
    engine.rows.take();
    await delay(0);
  }
}

await runCluster({ appName: 'bench', roles: [pauses] });
