/** Generates the rows that are loaded before any measurement, and the keys and rows that operations send. */
import { DateTime, decimal, type NewRowOf } from '@tonearm/runtime/role';
import type * as spaces from './app/spaces.ts';

type NewRow<Name extends Exclude<keyof typeof spaces, 'line' | 'shardedSpaces'>> = NewRowOf<
  (typeof spaces)[Name]
>;

/** A set of sharding keys of `item`, each with the same number of rows. */
export interface Owners {
  readonly prefix: string;
  readonly count: number;
  readonly rows: number;
}

export const ACCOUNTS = 20_000;
/** The size of the spaces that only one or two rows of the table use. */
export const FEW = 2000;
export const TARIFFS = 10_000;
export const SMALL: Owners = { prefix: 'small', count: 100, rows: 100 };
export const LARGE: Owners = { prefix: 'large', count: 20, rows: 1000 };
export const ROOM: Owners = { prefix: 'room', count: 1, rows: 100 };
export const BOARDS: Owners = { prefix: 'board', count: 20, rows: 500 };
export const ROOM_USERS = 200;
export const USER = 'user-0';

const NAMES = ['Ingrid Berg', 'éloïse roux', 'Tomás Vidal', 'Mei Tanaka', 'zoë adler'];
const ISSUED_AT = DateTime.fromDate(new Date('2026-03-14T15:09:26.535Z'));
const BODY = 'Ten kilobytes of text fill about four printed pages. '.repeat(194);

export function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

/** Visits all numbers below `size` in a scattered order. The factor is a prime that divides no size. */
function scatter(at: number, size: number): number {
  return (at * 104_729) % size;
}

export function idOf(at: number, size = ACCOUNTS): string {
  return `id-${scatter(at, size)}`;
}

export function ownerOf({ prefix, count }: Owners, at: number): string {
  return `${prefix}-${at % count}`;
}

export function accountOf(at: number, balance = at, size = ACCOUNTS): NewRow<'account'> {
  return { id: idOf(at, size), name: nameOf(at), balance, tier: 'basic' };
}

/** A tenth of an owner's items are paid, and a hundredth share each title. */
export function itemOf(owner: string, n: number): NewRow<'item'> {
  const status = n % 10 === 0 ? 'paid' : 'new';
  return { owner, n, status, price: scatter(n, 1000), title: `Title ${n % 100}` };
}

export function itemsOf(owners: Owners): NewRow<'item'>[] {
  const { count, rows } = owners;
  return times(count * rows, (at) => itemOf(ownerOf(owners, at), Math.floor(at / count)));
}

export function allItems(): NewRow<'item'>[] {
  return [SMALL, LARGE, ROOM, BOARDS].flatMap(itemsOf);
}

/** Each of the large owners has one row for every number of points below 1,000. */
export function allScores(): NewRow<'score'>[] {
  return itemsOf(LARGE).map(({ owner, n, price }) => ({ owner, n, points: price }));
}

export function invoiceOf(owner: string, n: number): NewRow<'invoice'> {
  const token = `6f1c2a9e-4b7d-4e31-9a55-${String(n).padStart(12, '0')}`;
  const money = { amount: decimal(`${1 + (n % 9000)}.95`), fee: decimal('0.30') };
  return { owner, n, ...money, issued_at: ISSUED_AT, token };
}

export function linesOf(count: number): { sku: string; quantity: number; price: number }[] {
  return times(count, (at) => ({ sku: `sku-${at}`, quantity: 1 + (at % 4), price: 250 + at }));
}

const CART = {
  address: { city: 'Porto', street: 'Rua das Flores 12', location: { lat: 41.14, lon: -8.61 } },
  lines: linesOf(20),
};

export function cartOf(at: number, revision = at): NewRow<'cart'> {
  return { id: idOf(at, FEW), revision, ...CART };
}

export function articleOf(at: number): NewRow<'article'> {
  return { id: idOf(at, FEW), revision: at, body: BODY };
}

export function contactOf(at: number): NewRow<'contact'> {
  const tags = times(5, (tag) => `tag-${scatter(at + 37 * tag, 997)}`);
  return { id: idOf(at), revision: at, name: nameOf(at), tags };
}

export function membersOf(): NewRow<'member'>[] {
  return [
    ...times(SMALL.count, (at) => ({ owner: ownerOf(SMALL, at), user: USER })),
    ...times(ROOM_USERS, (at) => ({ owner: ownerOf(ROOM, 0), user: `user-${at}` })),
  ];
}

/** Returns a row of `sale` as a file has it. */
export function saleOf(at: number): Record<keyof NewRow<'sale'>, string | number> {
  return {
    id: `sale-${scatter(at, 100_000_007)}`,
    customer: `customer-${at % 5000}`,
    city: ['Porto', 'Malmö', 'Osaka'][at % 3] ?? '',
    quantity: at % 9,
    total: `${at % 9000}.95`,
    sold_at: new Date(1.77e12 + 1000 * at).toISOString(),
    note: 'Ring the bell twice',
  };
}

function nameOf(at: number): string {
  return `${NAMES[at % NAMES.length] ?? ''} ${scatter(at, 100_003)}`;
}
