/** A call of a mutation or query, as a caller gives it to the router. */
import { withEffect } from '../../net/core/effects.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import type { MutationCallOptions } from '../../roles/api/function-client.ts';
import type { CallKey } from '../core/call-key.ts';
import { mutationUnknown } from '../core/call-options.ts';
import type { SpentReceipt } from '../core/client-protocol.ts';
import { encodeValue } from '../core/function-values.ts';
import type { CallRule, StorageTurn, WatchingClients } from '../core/messages.ts';

export interface ClientAttempt {
  readonly id: string;
  readonly isRepeat: boolean;
  readonly turn?: StorageTurn | undefined;
  /** The router sets this once a mutation with a turn has an outcome. */
  bucketId?: number;
  /** The router sets this if the call's receipt is no longer needed once the client has the outcome. */
  spent?: SpentReceipt;
}

export interface FunctionCall {
  readonly role: string;
  readonly name: string;
  /** It may already be in MessagePack, as an `EncodedValue`. */
  readonly input: unknown;
  readonly user: string;
  /** Set for a browser's call of a function that has a guard. */
  readonly rule?: CallRule | undefined;
  /** The caller's options, not validated yet. */
  readonly options: MutationCallOptions | undefined;
  /** Set by a client that retries by itself, perhaps through another router. */
  readonly attempt?: ClientAttempt | undefined;
  /** The sharding key, if the runtime has built the input itself. The router then leaves its validation to the storage. */
  readonly key?: CallKey;
  /** Makes a query ignore `preferReplica`. A follower's rows could take a watcher back in time. */
  readonly needsLeader?: boolean;
  /** Set for the run of a watch. A keyed query then also returns which mutations of these browser clients its result includes. */
  readonly clients?: WatchingClients | undefined;
}

/** Returns the input in MessagePack, or throws if it cannot be sent. */
export function encodedInput({ input }: FunctionCall): Uint8Array {
  return input instanceof EncodedValue ? input.bytes : encodeValue(input, 'input');
}

/** Returns the error of a call. `mayHaveRun` is false only if every attempt has certainly had no effect. */
export function failureOf(
  { role, name }: FunctionCall,
  mayHaveRun: boolean,
  error: unknown,
): Error {
  return mayHaveRun
    ? mutationUnknown(`${role}.${name}`, error)
    : withEffect(error as Error, 'none');
}
