/**
 * Compares the bank's rows with the orders that its clients have sent. The journals give the order of the writes to each
 * key, and a read's result gives its place among them. Together with real time, these must allow one serial execution,
 * which must return every acknowledged result, and end with the stored rows.
 */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { type Access, isRead, type Order, PROGRAMS, type Seen, START } from './programs.ts';

export interface Books {
  readonly wallets: readonly { key: string; balance: number; name?: string | null | undefined }[];
  readonly names: readonly { key: string; owner: string }[];
  readonly entries: readonly { key: string; version: number; order: number }[];
}

export interface Operation {
  readonly order: Order;
  /** Whether it has taken effect. An operation that is `unknown` may have. */
  readonly outcome: 'acknowledged' | 'refused' | 'unknown';
  /** A job has none. */
  readonly result?: readonly Seen[] | undefined;
  /** These count the sends and replies of all clients. An operation ends once it is known to have committed. */
  readonly sent: number;
  readonly ended?: number | undefined;
}

/** Requires what holds at any moment: the money is all there, and names and their owners point at each other. */
export function requireBalanced({ wallets, names }: Books): void {
  const surplus = wallets.reduce((sum, { balance }) => sum + balance - START, 0);
  const shown = wallets.map(({ key, balance }) => `${key}=${balance}`).join(' ');
  assert.ok(surplus === 0, `Money is not conserved: the wallets ${shown} are off by ${surplus}.`);
  const claimed = wallets.flatMap(({ key, name }) => (name == null ? [] : `${name}:${key}`)).sort();
  const owned = names.map(({ key, owner }) => `${key}:${owner}`).sort();
  assert.ok(
    isDeepStrictEqual(claimed, owned),
    `A name has two owners or none: the wallets have [${claimed.join(' ')}], and the names [${owned.join(' ')}].`,
  );
}

export function requireSerial(books: Books, operations: readonly Operation[]): void {
  const journals = journalsOf(books);
  const written = new Set(books.entries.map(({ order }) => order));
  const effective = operations.filter(({ order, outcome }) => {
    if (isRead(order)) return outcome === 'acknowledged';
    const isThere = written.has(order.id);
    assert.ok(
      outcome === 'unknown' || isThere === (outcome === 'acknowledged'),
      `${nameOf(order)} was ${outcome}, but has ${isThere ? 'taken' : 'had no'} effect.`,
    );
    return isThere;
  });
  const serial = new SerialBank();
  for (const { order, result } of sorted(effective, journals)) {
    const expected = serial.execute(order);
    assert.ok(
      result === undefined || textOf(result) === textOf(expected),
      `The history is not serializable: ${nameOf(order)} returned ${textOf(result ?? [])}, and in a serial execution ${textOf(expected)}.`,
    );
  }
  const [found, expected] = [linesOf(books), linesOf(serial.books())];
  assert.ok(
    isDeepStrictEqual(found, expected),
    `The history is not serializable: the cluster has [${without(found, expected)}], and a serial execution [${without(expected, found)}].`,
  );
}

function journalsOf({ entries }: Books): ReadonlyMap<string, readonly number[]> {
  const byKey = Map.groupBy(
    entries.toSorted((one, other) => one.version - other.version),
    ({ key }) => key,
  );
  return new Map([...byKey].map(([key, own]) => [key, own.map(({ order }) => order)]));
}

/** Returns the IDs of the operations that must precede each one. */
function predecessorsOf(
  operations: readonly Operation[],
  journals: ReadonlyMap<string, readonly number[]>,
): ReadonlyMap<number, ReadonlySet<number>> {
  const before = new Map(operations.map(({ order }) => [order.id, new Set<number>()]));
  const link = (first: number | undefined, second: number | undefined): void => {
    if (first !== undefined && second !== undefined && first !== second)
      before.get(second)?.add(first);
  };
  for (const journal of journals.values())
    for (const [at, id] of journal.entries()) link(journal[at - 1], id);
  for (const { order, result = [] } of operations.filter((one) => isRead(one.order))) {
    for (const { key, version } of result) {
      link(journals.get(key)?.[version - 1], order.id);
      link(order.id, journals.get(key)?.[version]);
    }
  }
  for (const { order, ended = Infinity } of operations)
    for (const later of operations.filter(({ sent }) => ended < sent))
      link(order.id, later.order.id);
  return before;
}

function sorted(
  operations: readonly Operation[],
  journals: ReadonlyMap<string, readonly number[]>,
): ReadonlySet<Operation> {
  const before = predecessorsOf(operations, journals);
  const byId = new Map(operations.map((one) => [one.order.id, one]));
  const done = new Set<Operation>();
  const visit = (one: Operation | undefined, path: readonly Operation[]): void => {
    if (one === undefined || done.has(one)) return;
    if (path.includes(one)) {
      const cycle = path
        .slice(path.indexOf(one))
        .map(({ order, result = [] }) => `${nameOf(order)} ${textOf(result)}`);
      assert.fail(
        `The history is not serializable: each of these follows the next, and the last the first: ${cycle.join(', ')}.`,
      );
    }
    const longer = [...path, one];
    for (const id of before.get(one.order.id) ?? []) visit(byId.get(id), longer);
    done.add(one);
  };
  for (const one of operations) visit(one, []);
  return done;
}

class SerialBank {
  readonly #wallets = new Map<string, { key: string; balance: number; name: string | null }>();
  readonly #owners = new Map<string, string>();
  readonly #versions = new Map<string, number>();
  readonly #entries: Books['entries'][number][] = [];

  books(): Books {
    const names = [...this.#owners].map(([key, owner]) => ({ key, owner }));
    return { wallets: [...this.#wallets.values()], names, entries: this.#entries };
  }

  execute(order: Order): readonly Seen[] {
    const { home } = order;
    const wallet = (key: string) => this.#wallets.get(key) ?? { key, balance: START, name: null };
    const record = (key: string, balance: number): Seen => {
      const version = (this.#versions.get(key) ?? 0) + 1;
      this.#versions.set(key, version);
      this.#entries.push({ key, version, order: order.id });
      return { key, version, balance };
    };
    const refusal = `The history is not serializable: ${nameOf(order)} has taken effect, but a serial execution rejects it.`;
    const keys: Access = {
      read: (key) => ({ key, version: this.#versions.get(key) ?? 0, balance: wallet(key).balance }),
      post: (key, amount) => {
        const balance = wallet(key).balance + amount;
        assert.ok(balance >= 0, refusal);
        this.#wallets.set(key, { ...wallet(key), balance });
        return record(key, balance);
      },
      setName: (name) => {
        const former = wallet(home);
        this.#wallets.set(home, { ...former, name });
        record(home, former.balance);
        return former.name;
      },
      claim: (key) => {
        assert.ok(!this.#owners.has(key), refusal);
        this.#owners.set(key, home);
        return record(key, 0);
      },
      release: (key) => {
        this.#owners.delete(key);
        return record(key, 0);
      },
    };
    return PROGRAMS[order.kind](keys, order);
  }
}

function linesOf({ wallets, names, entries }: Books): ReadonlySet<string> {
  return new Set([
    ...wallets.map(({ key, balance, name }) => `${key} with ${balance} and ${name ?? 'no name'}`),
    ...names.map(({ key, owner }) => `${key} of ${owner}`),
    ...entries.map(({ key, version, order }) => `${key}@${version} by ${order}`),
  ]);
}

function without(lines: ReadonlySet<string>, others: ReadonlySet<string>): string {
  return [...lines].filter((line) => !others.has(line)).join(', ');
}

export function nameOf({ kind, id }: Order): string {
  return `${kind} ${id}`;
}

export function textOf(result: readonly Seen[]): string {
  return `[${result.map(({ key, version, balance }) => `${key}@${version}=${balance}`).join(' ')}]`;
}
