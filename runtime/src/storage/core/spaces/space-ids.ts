/** The ids of the spaces that a transaction has used. Most use so few that a list is much cheaper than a `Set`. */
export class SpaceIds {
  readonly #ids: number[] = [];
  #last = -1;

  get list(): readonly number[] {
    return this.#ids;
  }

  add(id: number): void {
    if (id === this.#last) return;
    this.#last = id;
    const ids = this.#ids;
    for (let at = 0; at < ids.length; at++) if (ids[at] === id) return;
    ids.push(id);
  }
}
