/** The shop's data, and the two calls that the suite `shop` makes through each database's Node client. */

export interface Item {
  readonly sku: string;
  readonly quantity: number;
}

export interface Order {
  readonly customer_id: string;
  readonly number: number;
  readonly lines: readonly (Item & { readonly price: number })[];
  readonly total: number;
  readonly placed_at: number;
}

export interface Account {
  readonly customer_id: string;
  readonly balance: number;
  /** The number of stored orders, read at the same point in time as the balance. */
  readonly orders: number;
}

/** A store that keeps JSON can return it as a string, which an HTTP server sends on without parsing it. */
export interface ShopStore<One = Order, Many = readonly Order[]> {
  /** Resolves with null, or rejects, if the wallet has too little. */
  checkout(customer: string, items: readonly Item[]): Promise<One | null>;
  /** Returns the customer's newest `ORDERS_PER_READ` orders, newest first. */
  lastOrders(customer: string): Promise<Many>;
}

/** Every wallet starts with this balance. */
export const BALANCE = 1e12;
/** This is the price of tea in the shop example. */
export const PRICE = 450;
export const PRICES: ReadonlyMap<string, number> = new Map([['tea', PRICE]]);
/** Every checkout orders this, also in `shop.lua`. */
export const BASKET: readonly Item[] = [{ sku: 'tea', quantity: 1 }];
export const ORDERS_PER_READ = 10;
