/**
 * The mutations of the bank, written once for the cluster (`role.ts`) and for the serial execution that it is compared
 * with (`serial.ts`). Every write to a key adds the order's ID to that key's journal, whose length is the key's version.
 */
import { z } from 'zod';

/** The balance of a wallet that has no row yet. */
export const START = 100;

export const orderSchema = z.object({
  id: z.int(),
  kind: z.enum(['pay', 'sweep', 'trade', 'audit', 'rename', 'look']),
  home: z.string(),
  /** All wallets of a round, in any order. The first is the home. */
  wallets: z.array(z.string()).min(1),
  amount: z.int(),
  /** The name to claim. Without one, `rename` only releases the present name. */
  name: z.string().nullable(),
});

export type Order = z.infer<typeof orderSchema>;

/** A key after a read or write. A name has the balance 0. */
export interface Seen {
  readonly key: string;
  readonly version: number;
  readonly balance: number;
}

export interface Access {
  read(wallet: string): Seen;
  /** Throws NO_FUNDS if the balance would be negative. */
  post(wallet: string, amount: number): Seen;
  /** Gives the home another name, and returns its former one. */
  setName(name: string | null): string | null;
  /** Throws NAME_TAKEN if the name has an owner. */
  claim(name: string): Seen;
  release(name: string): Seen;
}

type Program = (keys: Access, order: Order) => readonly Seen[];

export const PROGRAMS: Readonly<Record<Order['kind'], Program>> = {
  pay: (keys, { wallets: [from = '', to = ''], amount }) => [
    keys.post(from, -amount),
    keys.post(to, amount),
  ],
  /** The input of the step depends on the home's rows, which an older mutation may change between two runs. */
  sweep(keys, { wallets: [from = '', to = ''] }) {
    const half = Math.floor(keys.read(from).balance / 2);
    return [keys.post(from, -half), keys.post(to, half)];
  },
  /** The second key depends on the first result, and the first key is visited again. */
  trade(keys, { home, wallets }) {
    const [, other = ''] = wallets;
    const first = keys.post(other, -3);
    const third = wallets[first.balance % wallets.length]!;
    return [first, keys.post(third, 1), keys.post(other, 1), keys.post(home, 1)];
  },
  audit: (keys, { wallets }) => wallets.map((wallet) => keys.read(wallet)),
  rename(keys, { name }) {
    const former = keys.setName(name);
    return [
      ...(former === null ? [] : [keys.release(former)]),
      ...(name === null ? [] : [keys.claim(name)]),
    ];
  },
  look: (keys, { home }) => [keys.read(home)],
};

export function isRead({ kind }: Order): boolean {
  return kind === 'audit' || kind === 'look';
}
