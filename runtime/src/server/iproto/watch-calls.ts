/** The calls with which the TypeScript client watches queries. `live/core/client-protocol.ts` describes them. */
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { failure } from '../../functions/core/messages.ts';
import {
  closeSchema,
  isWatchCall,
  nextSchema,
  openSchema,
  type SentUpdate,
  WATCH_CALLS,
} from '../../live/core/client-protocol.ts';
import { changesEncoder } from '../../live/encode-changes.ts';
import type { Watch, Watches, WatchUpdate } from '../../live/watch.ts';
import { errorToSend } from '../../net/core/internal-codec.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { asClusterError } from '../../net/internal-calls.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import { splitProcedure } from './procedure-names.ts';
import type { Caller, CallFunction } from './procedures.ts';
import { publicError } from './public-error.ts';

export interface WatchCallsOptions {
  readonly watches: Watches;
  readonly failures: FailureLog;
  readonly clock: Clock;
}

interface Opened {
  readonly fn: string;
  readonly watch: Watch;
  readonly caller: Caller;
}

/** Further updates wait for the next reply, and newer ones replace them meanwhile. */
const REPLY_BYTES = 1024 * 1024;

const encodedChanges = changesEncoder(({ splices }) => encode(splices));

/** Returns a call handler that serves the calls of watches, and delegates all others to `next`. */
export function withWatches(options: WatchCallsOptions, next: CallFunction): CallFunction {
  // A caller's signal is the one object that stands for its connection.
  const connections = new WeakMap<AbortSignal, ConnectionWatches>();
  const call: CallFunction = async (procedure, args, caller) => {
    const { signal } = caller;
    if (signal.aborted) throw stopping();
    const own = connections.get(signal) ?? new ConnectionWatches(options, caller);
    connections.set(signal, own);
    own.requireUser(caller.user);
    if (procedure === WATCH_CALLS.open) return own.open(parseBody(openSchema, args), caller);
    if (procedure === WATCH_CALLS.next) return own.next(...parseBody(nextSchema, args));
    for (const id of parseBody(closeSchema, args)[0]) own.close(id);
    return [];
  };
  return (procedure, args, caller) =>
    (isWatchCall(procedure) ? call : next)(procedure, args, caller);
}

class ConnectionWatches {
  readonly #options: WatchCallsOptions;
  readonly #first: Caller;
  readonly #opened = new Map<number, Opened>();
  readonly #updated = new Set<number>();
  readonly #wakeUp: WakeUp;

  constructor(options: WatchCallsOptions, caller: Caller) {
    this.#options = options;
    this.#first = caller;
    this.#wakeUp = new WakeUp(options.clock);
    caller.signal.addEventListener('abort', () => {
      for (const id of this.#opened.keys()) this.close(id);
    });
  }

  /** A connection can log in again, and must not receive the results of its earlier user then. */
  requireUser(user: string): void {
    if (user === this.#first.user) return;
    const message = 'This connection has watched queries as another user. Open a new connection.';
    throw new ClusterError('UNAUTHORIZED', { message });
  }

  open([fn, wanted]: ReturnType<typeof openSchema.parse>, caller: Caller): readonly SentUpdate[] {
    const { role, name } = splitProcedure(fn);
    return wanted.flatMap(([id, input, group]) => {
      this.close(id);
      try {
        const call = { role, name, input, user: caller.user, group: group ?? undefined };
        const watch = this.#options.watches.open(call, () => {
          this.#updated.add(id);
          this.#wakeUp.wake();
        });
        this.#opened.set(id, { fn, watch, caller });
        return [];
      } catch (error) {
        return [this.#encode(id, fn, { kind: 'failed', error: asClusterError(error) })];
      }
    });
  }

  close(id: number): void {
    this.#opened.get(id)?.watch.close();
    this.#opened.delete(id);
    this.#updated.delete(id);
  }

  async next(waitMs: number, acceptsChanges = false): Promise<readonly SentUpdate[]> {
    const { signal } = this.#first;
    if (this.#updated.size === 0) await this.#wakeUp.sleep(waitMs, signal);
    // The other updates of this tick share the reply.
    await this.#options.clock.sleep(0);
    if (signal.aborted) throw stopping();
    const updates: SentUpdate[] = [];
    let bytes = 0;
    for (const id of this.#updated) {
      if (bytes >= REPLY_BYTES) break;
      const update = this.#take(id, acceptsChanges);
      if (update !== undefined) updates.push(update);
      bytes += update?.[2].length ?? 0;
    }
    return updates;
  }

  #take(id: number, acceptsChanges: boolean): SentUpdate | undefined {
    this.#updated.delete(id);
    const opened = this.#opened.get(id);
    if (opened === undefined) return undefined;
    let update = opened.watch.take();
    try {
      opened.caller.requireGrant();
    } catch (error) {
      update = { kind: 'failed', error: asClusterError(error) };
    }
    if (update?.kind === 'failed') this.close(id);
    const changes =
      acceptsChanges && update?.kind === 'result' ? encodedChanges(update) : undefined;
    if (changes !== undefined) return [id, 'changes', changes];
    return update && this.#encode(id, opened.fn, update);
  }

  #encode(id: number, fn: string, update: WatchUpdate): SentUpdate {
    if (update.kind === 'result') return [id, 'result', update.result];
    const user = { isPeer: this.#first.grants.hasAllSpaces };
    const shown = publicError(this.#options.failures, user, `WATCH ${fn}`, update.error);
    return [id, update.kind, failure(errorToSend(asClusterError(shown)))[1]];
  }
}

function stopping(): ClusterError {
  return new ClusterError('NOT_READY', { message: 'The instance is shutting down.' });
}
