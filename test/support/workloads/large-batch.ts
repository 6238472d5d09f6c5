/** Runs one `crud.insert_many` of a million small rows, while another client writes single rows. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import { call, untilSpaceExists } from '../clients/crud-calls.ts';
import { IprotoClient } from '../clients/iproto-client.ts';
import type { LocalCluster } from '../clusters/local-cluster.ts';
import { COOKIE } from '../clusters/local-instance.ts';

export interface BatchOutcome {
  /** The number of rows in the space afterwards, excluding those of the other client. */
  readonly stored: number;
  /** How long each write of the other client took. */
  readonly waitsMs: readonly number[];
  /** The errors of both the batch and the other client. */
  readonly errors: readonly Value[];
}

export const BATCH_ROWS = 1_000_000;
const WRITE_EVERY_MS = 5;
const SCHEMA = `
spaces:
  bulk:
    sharding_key: [id]
    format: [{ name: id, type: unsigned }, { name: bucket_id, type: unsigned }, { name: text, type: string }]
    indexes: [{ name: primary, parts: [id] }, { name: bucket_id, parts: [bucket_id], unique: false }]
`;

export async function writeLargeBatch({ router }: LocalCluster): Promise<BatchOutcome> {
  await using running = new AsyncDisposableStack();
  const connect = async (): Promise<IprotoClient> =>
    running.adopt(
      await IprotoClient.connect(router.port, { user: 'admin', password: COOKIE }),
      (client) => client.close(),
    );
  const [loader, other] = [await connect(), await connect()];
  assert.deepEqual(await call(loader, 'ddl.set_schema', SCHEMA), [true]);
  await untilSpaceExists(loader, 'bulk');
  const rows = Array.from({ length: BATCH_ROWS }, (_, id) => [id, null, 'abcd']);
  const ended = new AbortController();
  const batch = call(loader, 'crud.insert_many', 'bulk', rows, { noreturn: true }).finally(() =>
    ended.abort(),
  );
  const [[, batchErrors = null], { waitsMs, errors }] = await Promise.all([
    batch,
    writeUntil(other, ended.signal),
  ]);
  const [count] = await call(loader, 'crud.len', 'bulk');
  return {
    stored: Number(count) - 1,
    waitsMs,
    errors: [batchErrors, ...errors].filter((error) => error !== null),
  };
}

async function writeUntil(
  client: IprotoClient,
  ended: AbortSignal,
): Promise<Omit<BatchOutcome, 'stored'>> {
  const waitsMs: number[] = [];
  const errors: Value[] = [];
  do {
    const beganMs = performance.now();
    const [, error = null] = await call(client, 'crud.replace', 'bulk', [
      BATCH_ROWS,
      null,
      'other',
    ]);
    waitsMs.push(performance.now() - beganMs);
    errors.push(error);
    await delay(WRITE_EVERY_MS);
  } while (!ended.aborted);
  return { waitsMs, errors };
}
