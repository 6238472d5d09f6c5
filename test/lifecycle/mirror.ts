/** Consumes the application's change stream, and keeps the rows that its events add up to. */
import type { Client } from '@tonearm/runtime/client';
import type { rowSpace } from './fixtures/spaces.ts';

const STREAM = 'rows';
const LEASE_MS = 3000;

export class Mirror {
  /** The values of the rows by their ledger keys, such as `account/7`. */
  readonly rows = new Map<string, { readonly bucket: number; readonly value: number }>();
  /** A message for each event that did not directly follow the previous one of its bucket. */
  readonly gaps: string[] = [];
  readonly #positions = new Map<number, { readonly epoch: number; readonly number: number }>();

  /** Applies and acknowledges one batch. Resolves with false if there was none. */
  async pull(client: Client): Promise<boolean> {
    const stream = client.stream<ReturnType<typeof rowSpace>>(STREAM);
    const batch = await stream.read({ leaseMs: LEASE_MS });
    if (batch === undefined) return false;
    for (const event of batch.events) {
      const { space, bucket } = event;
      if (!this.#advance(event)) continue;
      if (event.operation === 'clear') this.#clear(space, bucket);
      else if (event.operation === 'delete') this.rows.delete(`${space}/${event.before.id}`);
      else this.rows.set(`${space}/${event.after.id}`, { bucket, value: event.after.value });
    }
    await batch.acknowledge();
    return true;
  }

  /** Records the position of an event. Returns false if the event is a repeat. */
  #advance({ bucket, epoch, number }: Record<'bucket' | 'epoch' | 'number', number>): boolean {
    const last = this.#positions.get(bucket) ?? { epoch: 0, number: 0 };
    if (epoch < last.epoch || (epoch === last.epoch && number <= last.number)) return false;
    if (epoch === last.epoch && number > last.number + 1)
      this.gaps.push(`In bucket ${bucket}, event ${number} followed event ${last.number}.`);
    this.#positions.set(bucket, { epoch, number });
    return true;
  }

  #clear(space: string, bucket: number): void {
    for (const [key, row] of this.rows)
      if (row.bucket === bucket && key.startsWith(`${space}/`)) this.rows.delete(key);
  }
}
