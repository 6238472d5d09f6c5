/**
 * The notices in which the watchdog thread of a stalled instance says what its main thread is running.
 *
 * The thread repeats its notice while the stall lasts, and retracts it afterwards. A notice that is never retracted
 * means that the instance hung or died in that code, so its successor refuses the same call. An ordinary crash sends no
 * notice, and so its calls are retried as usual. A lost notice only loses that protection.
 */
import { z } from 'zod';
import type { Clock } from '../foundation/clock.ts';

export const stallSchema = z.object({
  /** The name of the running code, or the empty string if it has none. */
  name: z.string(),
  /** The top of the stack, or the empty string if it is not known. */
  place: z.string(),
  /** The checksum of the input, if a single call is to blame. */
  fingerprint: z.int().nullable(),
});
export type Stall = z.infer<typeof stallSchema>;

export const stallNoticeSchema = z.object({
  uuid: z.string(),
  wallMs: z.number(),
  /** It is null if the stall has ended. */
  stall: stallSchema.nullable(),
});
export type StallNotice = z.infer<typeof stallNoticeSchema>;

/** What the watchdog thread needs to send a notice: the marker, a nonce, the JSON in AES-256-GCM, and its tag. */
export interface Audience {
  readonly uuid: string;
  readonly marker: number;
  readonly key: Uint8Array;
  readonly addresses: readonly { readonly address: string; readonly port: number }[];
}

export interface StallNoticesOptions {
  readonly clock: Clock;
  /** Returns whether an instance belongs to this instance's replica set. */
  readonly isMember: (uuid: string) => boolean;
  /** Returns the leader of this instance's replica set. */
  readonly leader: () => string | undefined;
}

export interface KnownStall extends Stall {
  readonly uuid: string;
  /** Whether the instance is still repeating its notice. */
  readonly isLasting: boolean;
}

interface Heard {
  readonly stall: Stall | null;
  readonly wallMs: number;
  readonly atMs: number;
  readonly wasLeader: boolean;
}

/** How long a notice counts after it was last heard. */
const KEEP_MS = 60_000;
const SILENT_MS = 1500;

export class StallNotices {
  readonly #options: StallNoticesOptions;
  readonly #heard = new Map<string, Heard>();
  /** The time after which every notice has been retracted or has expired. */
  #untilMs = 0;

  constructor(options: StallNoticesOptions) {
    this.#options = options;
  }

  receive({ uuid, wallMs, stall }: StallNotice): void {
    const { clock, leader } = this.#options;
    const last = this.#heard.get(uuid);
    // The time rejects a notice that is reordered or replayed.
    if (wallMs < (last?.wallMs ?? 0) || Math.abs(clock.wallMs() - wallMs) > KEEP_MS) return;
    const atMs = clock.monotonicMs();
    const goesOn = last?.stall != null && atMs - last.atMs < SILENT_MS;
    const wasLeader = goesOn ? last.wasLeader : leader() === uuid;
    this.#heard.set(uuid, { stall, wallMs, atMs, wasLeader });
    const open = [...this.#heard.values()].filter((each) => each.stall !== null);
    this.#untilMs = Math.max(0, ...open.map((each) => each.atMs + KEEP_MS));
  }

  /** Records the stall in which the previous process of this instance ended. */
  inherit(uuid: string, stall: Stall): void {
    const atMs = this.#options.clock.monotonicMs();
    this.#heard.set(uuid, { stall, wallMs: 0, atMs: atMs - SILENT_MS, wasLeader: false });
    this.#untilMs = atMs + KEEP_MS;
  }

  stalls(): readonly KnownStall[] {
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#heard].flatMap(([uuid, { stall, atMs }]) =>
      stall === null || nowMs - atMs > KEEP_MS
        ? []
        : [{ ...stall, uuid, isLasting: nowMs - atMs < SILENT_MS }],
    );
  }

  /** Returns the member of this replica set that died in this call, or lost its leadership in it. */
  victimOf(name: string, fingerprint: number): string | undefined {
    const { clock, isMember, leader } = this.#options;
    if (this.#untilMs === 0 || clock.monotonicMs() > this.#untilMs) return undefined;
    const isDeposed = (uuid: string): boolean =>
      this.#heard.get(uuid)?.wasLeader === true && leader() !== uuid;
    return this.stalls().find(
      (stall) =>
        stall.name === name &&
        stall.fingerprint === fingerprint &&
        isMember(stall.uuid) &&
        (!stall.isLasting || isDeposed(stall.uuid)),
    )?.uuid;
  }
}

/** Returns what a stalled instance is running, as the object of "running". */
export function describeStall({ name, place }: Stall): string {
  if (name === '') return place === '' ? 'code without a name, or a call to a hung disk' : place;
  return place === '' ? name : `${name}, at ${place}`;
}
