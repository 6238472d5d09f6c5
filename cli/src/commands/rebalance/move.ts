/** `tonearm rebalance move`, which puts one bucket on a replica set and pins it there. */
import { setTimeout as sleep } from 'node:timers/promises';
import { adminRequest, type OperationOutput } from '@tonearm/runtime/internal/contract';
import { CommandError } from '../../command-error.ts';
import { callAdmin, isRefusal } from '../../connection/admin-client.ts';
import { type AdminTarget, findTarget } from '../../connection/admin-target.ts';
import { type Console, notify } from '../../console.ts';
import { printable } from '../../terminal/columns.ts';
import type { GroupOptions } from './rebalance.ts';
import { renderBytes } from './rebalance-table.ts';

export interface MoveOptions extends GroupOptions {
  readonly to: string;
  readonly key?: string;
  readonly bucket?: number;
  readonly space?: readonly string[];
}

interface Located {
  readonly group: string | undefined;
  readonly bucket: number;
}

type Placing = OperationOutput<'moveBucket'>;

const POLL_MS = 200;
/** How long the command waits for a replica set to get a leader again. */
const FAILOVER_MS = 60_000;
const PROGRESS_MS = 5000;

export async function moveBucket(options: MoveOptions, console: Console): Promise<void> {
  const target = await findTarget(options, process.env);
  const request = adminRequest('moveBucket', {
    ...(await locate(target, options)),
    to: options.to,
  });
  const ask = (): Promise<Placing> => callAdmin(target, request);
  let placing = await despiteFailover(ask, false);
  for (let toldMs = performance.now(); placing.state !== 'pinned';) {
    if (performance.now() - toldMs >= PROGRESS_MS) {
      toldMs = performance.now();
      const { state, bucket, sentBytes } = placing;
      notify(
        state === 'measuring'
          ? `Measuring bucket ${bucket}.`
          : `Moving bucket ${bucket}: ${renderBytes(sentBytes)} copied.`,
      );
    }
    await sleep(POLL_MS);
    placing = await despiteFailover(ask, true);
  }
  const { group, bucket, to } = placing;
  const ofGroup = group === 'default' ? '' : ` --group ${group}`;
  console.line(
    options.output === 'json'
      ? JSON.stringify({ group, bucket, to, isPinned: true }, undefined, 2)
      : `Bucket ${bucket} of group ${group} is on ${to}, and pinned there. To let it move again, run: tonearm rebalance unpin ${bucket}${ofGroup}`,
  );
}

/**
 * A source that loses its leader forgets the move, after it may have unpinned the bucket. The repeated request starts the
 * move again, or pins the bucket where it has arrived.
 */
async function despiteFailover(ask: () => Promise<Placing>, hasBegun: boolean): Promise<Placing> {
  const endMs = performance.now() + FAILOVER_MS;
  for (let tries = 0; ; tries++) {
    try {
      return await ask();
    } catch (error) {
      const isFailover = ['NO_LEADER', 'NOT_LEADER'].some((code) => isRefusal(error, code));
      const givesUp = !isFailover || performance.now() > endMs;
      if (givesUp && (hasBegun || isFailover))
        notify('The bucket may still move, and may have lost its pin. Run this command again.');
      if (givesUp) throw error;
      if (tries === 0) notify('A replica set has no leader. Waiting for up to a minute.');
      await sleep(5 * POLL_MS);
    }
  }
}

/** A key as it is typed can have several meanings, such as the number 7 and the string. Those with rows come first. */
async function locate(target: AdminTarget, options: MoveOptions): Promise<Located> {
  const { key, bucket, group, space: spaces } = options;
  if (bucket !== undefined) return { group, bucket };
  if (key === undefined) throw new CommandError('Name the bucket with --key or --bucket.');
  const { matches } = await callAdmin(target, adminRequest('showKey', { key, spaces, group }));
  const used = matches.filter((match) => match.spaces.some(({ rows }) => rows > 0));
  const meanings = used.length > 0 ? used : matches;
  const [first] = meanings;
  if (used.length === 0) notify(printable(`The key ${key} has no rows.`));
  if (first === undefined) throw new CommandError(printable(`No space has keys like ${key}.`));
  if (meanings.every((one) => one.group === first.group && one.bucketId === first.bucketId))
    return { group: first.group, bucket: first.bucketId };
  const places = meanings.map(
    (one) =>
      `bucket ${one.bucketId} of group ${one.group} in ${one.spaces.map(({ name }) => name).join(', ')}`,
  );
  throw new CommandError(
    printable(
      `The key ${key} can mean ${places.join(', or ')}. Choose one with --space or --bucket.`,
    ),
  );
}
