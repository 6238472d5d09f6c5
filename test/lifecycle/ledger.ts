/** Records every write to a cluster with its times, to derive what the cluster may contain at any time. */

/** The rows and config sections of a cluster, by keys such as `in_memory/7`. */
export type Contents = ReadonlyMap<string, number>;

export interface Write {
  /** The value that was written, or undefined for a delete. */
  readonly value: number | undefined;
  readonly sentMs: number;
  /** When the write was acknowledged, or Infinity while its outcome is unknown. */
  acknowledgedMs: number;
}

/**
 * The time bounds against which a cluster's contents are checked. A write that was sent by `sentByMs` but not
 * acknowledged by `acknowledgedByMs` may be either present or absent.
 */
export interface Cut {
  /** Every write that was acknowledged by this time must be present, unless a later write has replaced it. */
  readonly acknowledgedByMs: number;
  /** No write that was sent after this time may be present. */
  readonly sentByMs: number;
}

const UNKNOWN = Number.POSITIVE_INFINITY;

export const PRESENT: Cut = { acknowledgedByMs: Number.MAX_VALUE, sentByMs: Number.MAX_VALUE };

export class Ledger {
  readonly #writes = new Map<string, Write[]>();
  #lastAcknowledgedMs = 0;
  #lastAppliedSentMs = 0;

  /** `contents` is what the cluster began with. */
  constructor(contents: Contents = new Map()) {
    for (const [key, value] of contents) this.acknowledge(this.send(key, value, 0), 0);
  }

  get lastAcknowledgedMs(): number {
    return this.#lastAcknowledgedMs;
  }

  /** When the newest acknowledged write was sent. */
  get lastAppliedSentMs(): number {
    return this.#lastAppliedSentMs;
  }

  /**
   * Returns whether the test may write to the key. It may not while the key's last write has an unknown outcome,
   * because that write could still be applied and overwrite a later one.
   */
  isWritable(key: string): boolean {
    return this.#writes.get(key)?.at(-1)?.acknowledgedMs !== UNKNOWN;
  }

  /** Returns the value last written to the key. It is the key's current value only if `isWritable` is true. */
  heldBy(key: string): number | undefined {
    return this.#writes.get(key)?.at(-1)?.value;
  }

  /** Returns whether a write of this value was acknowledged, or may have been applied. */
  hasWritten(key: string, value: number): boolean {
    return this.#writes.get(key)?.some((write) => write.value === value) === true;
  }

  /** Records that a write was sent. Its outcome is unknown until `acknowledge` or `reject` is called. */
  send(key: string, value: number | undefined, nowMs: number): Write {
    if (!this.isWritable(key)) throw new Error(`${key} has a write of unknown outcome.`);
    const write = { value, sentMs: nowMs, acknowledgedMs: UNKNOWN };
    this.#writes.set(key, [...(this.#writes.get(key) ?? []), write]);
    return write;
  }

  acknowledge(write: Write, nowMs: number): void {
    write.acknowledgedMs = nowMs;
    this.#lastAppliedSentMs = Math.max(this.#lastAppliedSentMs, write.sentMs);
    this.#lastAcknowledgedMs = Math.max(this.#lastAcknowledgedMs, nowMs);
  }

  /**
   * Forgets the last write to the key, after the cluster reported that the write was not applied. The checks then fail
   * if its value ever appears.
   */
  reject(key: string): void {
    this.#writes.get(key)?.pop();
  }

  /**
   * Updates the ledger with the contents that a read has returned. If `found` has the value of a write with an unknown
   * outcome, that write counts as acknowledged from now on, and so must not be lost.
   */
  observe(found: Contents, nowMs: number): void {
    for (const [key, writes] of this.#writes) {
      const [last, before] = [writes.at(-1), writes.at(-2)];
      if (last?.acknowledgedMs !== UNKNOWN || last.value === before?.value) continue;
      if (found.get(key) === last.value) this.acknowledge(last, nowMs);
    }
  }

  /** Returns a message for each key whose value in `found` cannot result from the recorded writes at the given time. */
  differences(found: Contents, cut: Cut): readonly string[] {
    const keys = new Set([...this.#writes.keys(), ...found.keys()]);
    return [...keys].flatMap((key) => this.differenceOf(key, found.get(key), cut) ?? []);
  }

  differenceOf(key: string, value: number | undefined, cut: Cut): string | undefined {
    const writes = (this.#writes.get(key) ?? []).filter(({ sentMs }) => sentMs <= cut.sentByMs);
    const required = writes.findLastIndex((write) => write.acknowledgedMs <= cut.acknowledgedByMs);
    const allowed = [writes[required], ...writes.slice(required + 1)];
    if (allowed.some((write) => write?.value === value)) return undefined;
    return `${key} is ${value ?? 'missing'}, and should be ${allowed.map(describe).join(' or ')}`;
  }

  /**
   * Records the contents of a quiet cluster as acknowledged, where a write was lost or has an unknown outcome. The caller
   * must have checked them, and no write may still be on its way.
   */
  adopt(found: Contents, nowMs: number): void {
    for (const [key, writes] of this.#writes) {
      if (this.isWritable(key) && this.heldBy(key) === found.get(key)) continue;
      writes.push({ value: found.get(key), sentMs: nowMs, acknowledgedMs: nowMs });
    }
  }
}

function describe(write: Write | undefined): string {
  if (write === undefined) return 'missing';
  const { value = 'deleted', acknowledgedMs } = write;
  if (acknowledgedMs === UNKNOWN) return `${value} (outcome unknown)`;
  if (acknowledgedMs === 0) return `${value} (restored)`;
  return `${value} (acknowledged ${new Date(acknowledgedMs).toISOString()})`;
}
