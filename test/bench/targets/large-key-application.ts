/** The application for the `large-key` suite. Its router fills one bucket, and then writes to it without a break. */
import { setTimeout as delay } from 'node:timers/promises';
import { runCluster } from '@tonearm/runtime';
import { defineRole, type RoleContext } from '@tonearm/runtime/role';
import { z } from 'zod';

const SPACE = 'row';
const STORAGE = 'app.roles.storage';
const TEXT = 'x'.repeat(167);
const FILL_ROWS = 1000;
const WRITE_EVERY_MS = 2;

const keySchema = z.object({ bucketId: z.int().min(1), rows: z.int().min(2) });
type Key = z.infer<typeof keySchema>;

export interface WriteReport {
  readonly writes: number;
  readonly failed: number;
  /** The longest time between two acknowledged writes. */
  readonly pauseMs: number;
}

const storage = defineRole({
  name: STORAGE,
  dependencies: ['vshard-storage'],
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: SPACE,
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'bucket_id', type: 'unsigned' },
        { name: 'changes', type: 'unsigned' },
        { name: 'text', type: 'string' },
      ],
      indexes: [
        { name: 'primary', parts: ['id'] },
        { name: 'bucket_id', unique: false, parts: ['bucket_id'] },
      ],
    });
  },
  rpc: {
    fill: (context, bucketId: number, first: number, end: number) =>
      context.atomic((rows) => {
        for (let id = first; id < end; id++)
          rows.insert(SPACE, { id, bucket_id: bucketId, changes: 0, text: TEXT });
      }),
    /** Gives the oldest row the next id, and counts one change in a row anywhere in the key. */
    change: (context, bucketId: number, count: number) =>
      context.atomic((rows) => {
        const [oldest] = rows.select(SPACE, { index: 'bucket_id', key: [bucketId], limit: 1 });
        const id = Number(oldest?.['id']);
        rows.delete(SPACE, [id]);
        rows.insert(SPACE, { ...oldest, id: id + count });
        rows.update(SPACE, [id + 1 + Math.floor(Math.random() * count)], [['+', 'changes', 1]]);
      }),
    async totals(context) {
      const all = await context.space(SPACE).select({ limit: Number.POSITIVE_INFINITY });
      const changes = all.reduce((sum, row) => sum + Number(row['changes']), 0);
      return { rows: all.length, changes };
    },
  },
});

const api = defineRole({
  name: 'app.roles.api',
  dependencies: ['vshard-router'],
  init(context) {
    const { vshard } = context;
    const stopped = new AbortController();
    let writing: Promise<WriteReport> | undefined;
    context.http.register(async (app) => {
      app.post('/fill', async ({ body }) => {
        const { bucketId, rows } = keySchema.parse(body);
        for (let first = 0; first < rows; first += FILL_ROWS) {
          const end = Math.min(rows, first + FILL_ROWS);
          await vshard.callrw(bucketId, `${STORAGE}.fill`, [bucketId, first, end]);
        }
        return {};
      });
      app.post('/writes', async ({ body }) => {
        writing = write(context, keySchema.parse(body), stopped.signal);
        return {};
      });
      app.delete('/writes', async () => {
        stopped.abort();
        return writing;
      });
      app.post('/totals', async ({ body }) =>
        vshard.callro(keySchema.parse(body).bucketId, `${STORAGE}.totals`, [], {
          timeoutMs: 60_000,
        }),
      );
    });
  },
});

async function write(
  { vshard }: RoleContext,
  { bucketId, rows }: Key,
  signal: AbortSignal,
): Promise<WriteReport> {
  const report = { writes: 0, failed: 0, pauseMs: 0 };
  let lastMs = performance.now();
  while (!signal.aborted) {
    await delay(WRITE_EVERY_MS);
    const isWritten = await vshard.callrw(bucketId, `${STORAGE}.change`, [bucketId, rows]).then(
      () => true,
      () => false,
    );
    const nowMs = performance.now();
    report.pauseMs = Math.max(report.pauseMs, nowMs - lastMs);
    report[isWritten ? 'writes' : 'failed'] += 1;
    if (isWritten) lastMs = nowMs;
  }
  return report;
}

await runCluster({ appName: 'rows', roles: [storage, api] });
