/** Remembers how far each storage has acknowledged its WAL, and so knows whether a member lacks acknowledged writes. */
import type { Position } from '@tonearm/runtime/internal/contract';
import type { Member, SetTruth } from './truth.ts';

export class Acknowledged {
  readonly #positions = new Map<string, Position>();
  readonly #watched = new WeakSet<Member['storage']>();

  /** After a loss, the position stays where it was until `forget`. */
  observe(sets: readonly SetTruth[]): void {
    for (const { leader, members } of sets.filter(({ isStorage }) => isStorage)) {
      if (leader !== undefined) this.#note(leader);
      for (const member of members.filter(({ storage }) => !this.#watched.has(storage))) {
        this.#watched.add(member.storage);
        // A term's last writes, or the whole term, may fall between two samples.
        member.storage.term.onWritableChange(() => this.#note(member));
      }
    }
  }

  #note(leader: Member): void {
    const { replicaSetUuid, term } = leader.storage;
    const { acknowledged } = term;
    const isNews = acknowledged.sequence > (this.#positions.get(replicaSetUuid)?.sequence ?? 0);
    if (isNews && !this.isMissingOn(leader)) this.#positions.set(replicaSetUuid, acknowledged);
  }

  isMissingOn({ storage }: Member): boolean {
    const known = this.#positions.get(storage.replicaSetUuid);
    if (known === undefined) return false;
    if (storage.position.sequence < known.sequence) return true;
    return storage.copies.store.history.at(known.sequence).term !== known.term;
  }

  forget(): void {
    this.#positions.clear();
  }
}
