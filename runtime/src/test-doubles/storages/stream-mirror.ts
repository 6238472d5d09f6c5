import assert from 'node:assert/strict';
import type { AnyChange } from '../../streams/change-events.ts';

/** A sink that follows the manual: it skips repeats, and insists that no event is missing. */
export class Mirror {
  readonly #rows = new Map<number, { readonly bucket: number; readonly text: unknown }>();
  readonly #last = new Map<number, readonly [epoch: number, number: number]>();
  readonly gaps: string[] = [];

  apply(events: readonly AnyChange[]): void {
    for (const event of events) {
      const [epoch, number] = this.#last.get(event.bucket) ?? [0, 0];
      if (event.epoch < epoch || (event.epoch === epoch && event.number <= number)) continue;
      if (event.epoch === epoch && event.number !== number + 1) this.gaps.push(event.id);
      this.#last.set(event.bucket, [event.epoch, event.number]);
      this.#change(event);
    }
  }

  /** Compares the mirror with the space `item`, whose tuples have a bucket, an ID and a text. */
  async check(world: {
    select(space: string): Promise<readonly (readonly unknown[])[]>;
  }): Promise<void> {
    const stored = (await world.select('item')).map(([, id, text]) => [id, text] as const);
    const mirrored = [...this.#rows].map(([id, { text }]) => [id, text] as const);
    assert.deepEqual([new Map(mirrored), this.gaps], [new Map(stored), []]);
  }

  #change({ operation, bucket, key, after }: AnyChange): void {
    if (after !== null) this.#rows.set(key[0] as number, { bucket, text: after['text'] });
    else if (operation === 'delete') this.#rows.delete(key[0] as number);
    else for (const [id, row] of this.#rows) if (row.bucket === bucket) this.#rows.delete(id);
  }
}
