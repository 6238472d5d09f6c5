/** Remembers how the rows of a select with the option `index` are ordered, because `Crud.select` returns only rows. */

export interface RowOrder {
  /** The index that the select used. */
  readonly index: string;
  /** The fields by which the rows are sorted. A router of 0.6.0 does not report them. */
  readonly sortFields?: readonly string[] | undefined;
}

type Partly<Whole> = { readonly [Key in keyof Whole]?: Whole[Key] | undefined };

const orders = new WeakMap<readonly object[], RowOrder>();

export function withOrder(rows: readonly object[], order: Partly<RowOrder>): readonly object[] {
  const { index, sortFields } = order;
  if (index !== undefined) orders.set(rows, { index, sortFields });
  return rows;
}

export function orderOf(rows: readonly object[]): RowOrder | undefined {
  return orders.get(rows);
}
