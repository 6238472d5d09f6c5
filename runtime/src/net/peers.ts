/**
 * Calls to other instances. `method` names a handler of `InternalHandlers`; `address` is a peer's `http_uri`, or for calls
 * over links its `uri`: only instances that have joined a replica set answer there.
 *
 * Rejects with `ClusterError` when the peer refused, and with `PeerError` when the network failed: `not-sent` proves
 * that nothing was executed, so that the call may be sent again; `unknown` proves nothing.
 */
export interface Peers {
  call(address: string, method: string, body: unknown, options: PeerCallOptions): Promise<unknown>;
}

export interface PeerCallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  /** Sent before `call` returns, rather than with the other calls of this tick. */
  readonly isUrgent?: boolean;
}

export class PeerError extends Error {
  override readonly name = 'PeerError';
  readonly kind: 'not-sent' | 'unknown';

  constructor(
    kind: 'not-sent' | 'unknown',
    message: string,
    options?: { readonly cause?: unknown },
  ) {
    super(message, options);
    this.kind = kind;
  }
}

/** What this instance answers to its peers, by method name. Bodies are validated by the handler. */
export type InternalHandler = (body: unknown) => Promise<unknown>;
export type InternalHandlers = ReadonlyMap<string, InternalHandler>;

/** Throws when two subsystems register the same method: one would silently replace the other. */
export function mergeHandlers(
  ...groups: readonly Iterable<readonly [string, InternalHandler]>[]
): InternalHandlers {
  const merged = new Map<string, InternalHandler>();
  for (const [method, handler] of groups.flatMap((group) => [...group])) {
    if (merged.has(method)) throw new Error(`The peer method "${method}" is registered twice.`);
    merged.set(method, handler);
  }
  return merged;
}
