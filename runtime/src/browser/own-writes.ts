/**
 * Tracks which watches include which of the client's mutations, and applies optimistic updates to those that do not.
 *
 * A result's stamp is read in the query's own transaction, so it says exactly which mutations the result includes. Where no
 * stamp tells, the watch is started again after the mutation's reply, because a first result is read after its watch starts.
 * No stamp tells for a `queryAll`, so a result that may or may not include an optimistic update is held back for a while.
 */
import type { Stamp } from '../contract/browser-protocol.ts';
import { type ApiError, checkOptions } from './api-error.ts';
import type { LocalResults, MutationOptionsFor, WatchOptions } from './browser-client.ts';
import type { OpenCall } from './call-order.ts';
import type { ClientIdentity } from './client-identity.ts';
import { copyOf, keyOf, snapshot } from './inputs.ts';
import { notify, throwUncaught } from './notify.ts';
import type { Watches } from './watches.ts';

type Change = (result: unknown, input: unknown) => unknown;

interface Update {
  readonly name: string;
  /** Undefined if the update is for every input. */
  readonly key: string | undefined;
  readonly change: Change;
}

/** A result of the server, with the `started` of the watch that has read it. */
interface Received {
  readonly json: string;
  readonly stamp: Stamp | undefined;
  readonly started: number;
}

interface View extends WatchOptions {
  readonly name: string;
  readonly input: unknown;
  readonly key: string;
  readonly onResult: (result: unknown) => void;
  /** The writes that the last result may lack, in the order of their calls. */
  readonly lacks: Set<Write>;
  stop?: () => void;
  /** The number of replies that had arrived when the watch was last started. */
  started: number;
  /** The server's newest result. */
  newest?: Received;
  /** The result that is shown, which is the newest unless that is held back. */
  last?: Received | undefined;
  shown?: string | undefined;
  stale?: ApiError | undefined;
}

interface Write {
  readonly call: OpenCall;
  readonly options: MutationOptionsFor<unknown>;
  readonly updates: readonly Update[];
  /** The position of the mutation's reply among all replies, or Infinity until it has arrived. */
  replied: number;
  /** Runs for as long as a stamp is expected. */
  timer?: ReturnType<typeof setTimeout> | undefined;
}

/** The longest wait for a stamp, which can fail to come. */
const STAMP_MS = 3000;

export class OwnWrites {
  readonly #watches: Watches;
  readonly #client: ClientIdentity;
  readonly #nameOf: (method: unknown) => string | undefined;
  readonly #views = new Set<View>();
  readonly #writes = new Map<OpenCall, Write>();
  #replies = 0;

  constructor(
    watches: Watches,
    client: ClientIdentity,
    nameOf: (method: unknown) => string | undefined,
  ) {
    this.#watches = watches;
    this.#client = client;
    this.#nameOf = nameOf;
  }

  watch(
    name: string,
    given: unknown,
    onResult: View['onResult'],
    options: WatchOptions = {},
  ): () => void {
    if (typeof onResult !== 'function')
      throw new TypeError(`${name}.watch takes the input first, and then a function for results.`);
    checkOptions(options, ['onError', 'onStale']);
    const lacks = new Set([...this.#writes.values()].filter(({ replied }) => replied === Infinity));
    const [input, key] = [snapshot(given), updateKeyOf(given)];
    const view: View = { ...options, name, input, key, onResult, lacks, started: 0 };
    this.#start(view);
    this.#views.add(view);
    return () => this.#remove(view);
  }

  begin(call: OpenCall, input: unknown, options: MutationOptionsFor<unknown>): void {
    if (!options.optimistic && !options.onIncluded) return;
    const updates: Update[] = [];
    const update = (query: unknown, ...rest: unknown[]): void => {
      const [name, change] = [this.#nameOf(query), rest.pop()];
      if (name === undefined || typeof change !== 'function')
        throw new TypeError(
          'update takes a query of this client, optionally its input, and a function.',
        );
      updates.push({
        name,
        key: rest.length > 0 ? updateKeyOf(rest[0]) : undefined,
        change: change as Change,
      });
    };
    options.optimistic?.({ update } satisfies LocalResults, copyOf(input));
    const write = { call, options: { ...options }, updates, replied: Infinity };
    this.#writes.set(call, write);
    for (const view of this.#views) view.lacks.add(write);
    for (const view of this.#views) if (changes(write, view)) show(view);
  }

  /** Takes note that a mutation has been applied. The reply has a lane only if the router has passed on the call's turn. */
  applied(call: OpenCall, lane: number | undefined): void {
    const write = this.#writes.get(call);
    if (!write) return;
    write.replied = ++this.#replies;
    if (lane !== undefined) {
      call.lane = lane;
      write.timer = setTimeout(() => {
        write.timer = undefined;
        this.#review();
      }, STAMP_MS);
    }
    this.#review();
  }

  failed(call: OpenCall): void {
    if (this.#writes.delete(call)) this.#review();
  }

  #start(view: View): void {
    const started = this.#replies;
    view.started = started;
    view.stop?.();
    const onResult = (result: unknown, given: Stamp | undefined): void => {
      // A number that this client has not reached comes from somebody else who has sent its ID.
      const stamp = given && given[1] <= this.#client.calls ? given : undefined;
      view.newest = { json: JSON.stringify(result), stamp, started };
      if (view.stale) view.shown = undefined;
      view.stale = undefined;
      this.#review([view], true);
    };
    view.stop = this.#watches.add(view.name, view.input, onResult, {
      client: this.#client.id,
      onStale: (error) => {
        if (view.stale) return;
        view.stale = error;
        view.onStale?.(error);
      },
      onError: (error) => {
        this.#views.delete(view);
        notify(() => (view.onError ?? throwUncaught)(error));
        this.#review([]);
      },
    });
  }

  #remove(view: View): void {
    view.stop?.();
    this.#views.delete(view);
    this.#review([]);
  }

  #review(views: Iterable<View> = this.#views, hasNewResult = false): void {
    for (const view of views) if (this.#catchUp(view, hasNewResult) || hasNewResult) show(view);
    for (const write of this.#writes.values()) {
      if (write.replied === Infinity || [...this.#views].some(({ lacks }) => lacks.has(write)))
        continue;
      this.#writes.delete(write.call);
      clearTimeout(write.timer);
      notify(() => write.options.onIncluded?.());
    }
  }

  /** Drops the writes that have failed or are included, and returns whether one of them had changed the view. */
  #catchUp(view: View, hasNewResult: boolean): boolean {
    let hasChanged = view.last !== view.newest && !this.#holdsBack(view, hasNewResult);
    if (hasChanged) view.last = view.newest;
    for (const write of view.lacks) {
      if (!includes(view, write) && needsRestart(view, write)) this.#start(view);
      if (this.#writes.has(write.call) && !includes(view, write)) continue;
      view.lacks.delete(write);
      hasChanged ||= changes(write, view);
    }
    return hasChanged;
  }

  /**
   * Constant writes must not freeze a view, so once one has waited for `STAMP_MS`, a new result is shown anyway. It probably
   * includes the writes whose replies came before it.
   */
  #holdsBack(view: View, isNew: boolean): boolean {
    const { last, newest, lacks } = view;
    if (!last || newest?.stamp?.[0] !== 0) return false;
    const writes = [...lacks].filter(
      (write) => this.#writes.has(write.call) && changes(write, view),
    );
    const applied = writes.filter(({ replied }) => replied < Infinity);
    if (!isNew || applied.every(({ timer }) => timer))
      return writes.some(({ replied }) => replied > newest.started);
    for (const write of applied) lacks.delete(write);
    return false;
  }
}

function includes(view: View, write: Write): boolean {
  const { call, replied } = write;
  if ((view.last ?? view).started >= replied) return true;
  if (!view.last?.stamp) return false;
  const [lane, turn] = view.last.stamp;
  // A result can arrive before the reply that names the call's lane.
  if (turn === call.number) return true;
  if (lane === call.lane) return turn > call.number;
  if (replied === Infinity || typeof call.lane !== 'number') return false;
  // Only the mutation's jobs can change another lane, but a `queryAll` reads all lanes.
  const mayChange = lane === 0 || write.options.waitFor === 'mutationJobs';
  return !mayChange || !changes(write, view);
}

function needsRestart({ newest, started }: View, { call, replied, timer }: Write): boolean {
  if (replied === Infinity || replied <= started) return false;
  if (!newest) return !timer;
  // A watch that was started again at each reply might never get a result.
  return newest.started === started && (!timer || newest.stamp?.[0] !== call.lane);
}

/** For an update, a missing input equals an empty one. */
function updateKeyOf(input: unknown): string {
  return keyOf(input ?? {});
}

function changesOf({ updates }: Write, view: View): readonly Update[] {
  return updates.filter(
    ({ name, key }) => name === view.name && (key === undefined || key === view.key),
  );
}

function changes(write: Write, view: View): boolean {
  return changesOf(write, view).length > 0;
}

function show(view: View): void {
  if (!view.last) return;
  // Each time starts from a copy, in case an update or the application changes the result in place.
  let result: unknown = JSON.parse(view.last.json);
  const updates = [...view.lacks].flatMap((write) => changesOf(write, view));
  for (const { change } of updates) notify(() => (result = change(result, snapshot(view.input))));
  const json = updates.length === 0 ? view.last.json : JSON.stringify(snapshot(result));
  if (json === view.shown) return;
  view.shown = json;
  notify(() => view.onResult(result));
  // The application takes a result as the sign that the watch has recovered.
  notify(() => view.stale && view.onStale?.(view.stale));
}
