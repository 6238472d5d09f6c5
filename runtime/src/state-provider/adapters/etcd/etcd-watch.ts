/**
 * Runs one etcd watch on its own gRPC stream. The etcd3 package's watcher is not used, because it resubscribes after a
 * disconnect and may then skip changes. This watch instead ends with an error whenever it may have missed a change, and
 * the caller lists the keys again.
 */
import type { Etcd3 } from 'etcd3';
import type { IWatchResponse } from 'etcd3/lib/rpc.js';
import { timerMs } from '../../../foundation/timer-delay.ts';
import type { WatchListener } from '../../provider-store.ts';

export interface EtcdWatch {
  readonly key: Buffer;
  readonly rangeEnd: Buffer;
  readonly fromRevision: number;
  readonly listener: WatchListener;
  readonly relative: (key: Buffer) => string;
  /** The server is probed after it has been silent for this long. */
  readonly idleMs: number;
  readonly signal: AbortSignal;
  /** Aborts when the endpoint is abandoned because another call on it failed. */
  readonly givenUp: AbortSignal;
}

type Stream = Awaited<ReturnType<Etcd3['watchClient']['watch']>>;

/** How long the server has to respond to a probe before the watch counts as lost. A healthy one responds at once. */
const PROBE_ANSWER_MS = 1000;
/**
 * The wait for a response is made of this many timers in a row. A stall of this process uses up only one of them, so a
 * response that arrived during the stall is read before the server counts as silent.
 */
const WAIT_STEPS = 4;

/**
 * Watches etcd and passes the changes to `watch.listener`. Resolves when `watch.signal` aborts, and rejects when the
 * watch is lost.
 */
export async function watchEtcd(client: Etcd3, watch: EtcdWatch): Promise<void> {
  if (watch.signal.aborted) return;
  const over = new AbortController();
  const ended = new Promise<void>((resolve, reject) => {
    // With the `signal` option of `addEventListener`, Node would never collect a watch that a simulation abandons.
    const onAbort = (signal: AbortSignal, listener: () => void): void => {
      signal.addEventListener('abort', listener);
      over.signal.addEventListener('abort', () => signal.removeEventListener('abort', listener));
    };
    onAbort(watch.signal, () => resolve());
    onAbort(watch.givenUp, () => reject(watch.givenUp.reason as Error));
    if (watch.givenUp.aborted) reject(watch.givenUp.reason as Error);
    // If etcd requires authentication, `watch()` first waits for an auth token, which can take long. It is therefore
    // not awaited, so that either signal can end the watch in the meantime.
    client.watchClient.watch().then(
      (stream) => {
        follow(stream, watch, over.signal, reject);
      },
      (error: unknown) => reject(error instanceof Error ? error : new Error(String(error))),
    );
  });
  try {
    await ended;
  } finally {
    over.abort();
  }
}

function follow(
  stream: Stream,
  watch: EtcdWatch,
  over: AbortSignal,
  lose: (error: Error) => void,
): void {
  // The listener is attached first, because an unhandled `error` event would crash the process.
  stream.on('error', (error) => lose(new Error(`the stream failed: ${error.message}`)));
  stream.on('end', () => lose(new Error('the server ended the stream')));
  if (over.aborted) {
    stream.cancel();
    return;
  }
  let timer: NodeJS.Timeout;
  const awaitResponse = (limitMs: number, steps = WAIT_STEPS): void => {
    if (steps === 0) lose(new Error('the server stopped responding'));
    else timer = setTimeout(() => awaitResponse(limitMs, steps - 1), timerMs(limitMs / WAIT_STEPS));
  };
  const probe = (): void => {
    stream.write({ progress_request: {} });
    awaitResponse(Math.min(watch.idleMs, PROBE_ANSWER_MS));
  };
  stream.on('data', (response) => {
    clearTimeout(timer);
    if (watch.signal.aborted || over.aborted) return;
    timer = setTimeout(probe, timerMs(watch.idleMs));
    try {
      const lost = deliver(watch, response);
      if (lost !== undefined) lose(new Error(lost));
    } catch (error) {
      lose(error instanceof Error ? error : new Error(String(error)));
    }
  });
  over.addEventListener('abort', () => {
    clearTimeout(timer);
    stream.cancel();
  });
  stream.write({
    create_request: {
      key: watch.key,
      range_end: watch.rangeEnd,
      start_revision: watch.fromRevision,
      progress_notify: true,
    },
  });
  awaitResponse(Math.max(watch.idleMs, PROBE_ANSWER_MS));
}

/** Passes a response to the listener. Returns the reason if the response shows that the watch is lost. */
function deliver(watch: EtcdWatch, response: IWatchResponse): string | undefined {
  const revision = Number(response.header.revision);
  if (response.canceled) {
    const compacted = Number(response.compact_revision);
    return compacted > 0
      ? `revision ${watch.fromRevision} was compacted, the oldest is ${compacted}`
      : `the server cancelled it: ${response.cancel_reason}`;
  }
  if (response.created && revision < watch.fromRevision - 1) {
    return `revision ${watch.fromRevision} is ahead of the server, which is at ${revision}`;
  }
  if (response.created) watch.listener.onOpen();
  const changes = response.events.map((event) => ({
    key: watch.relative(event.kv.key),
    value: isDelete(event.type) ? null : event.kv.value.toString(),
    revision: Number(event.kv.mod_revision),
  }));
  if (changes.length > 0) watch.listener.onChanges(changes);
  return undefined;
}

/** Compares case-insensitively, because the etcd3 package's types say `Delete` but the actual value is `DELETE`. */
function isDelete(type: string): boolean {
  return type.toLowerCase() === 'delete';
}
