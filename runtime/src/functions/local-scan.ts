/** Reads the rows of one space that match conditions, with crud's planner. There is no default limit. */
import { planSelect, rowOrderOf, type SelectPlan } from '../crud/core/plan-select.ts';
import { resolveConditions } from '../crud/core/resolve-conditions.ts';
import type { RowFilter } from '../crud/core/row-filters.ts';
import { RowScan, type RowScanOptions } from '../crud/core/scan-rows.ts';
import { ClusterError } from '../foundation/errors.ts';
import { MsgpackReader } from '../net/core/msgpack/decode.ts';
import { readRemembering } from '../net/core/msgpack/decode-remembering.ts';
import type { Tuple, Value } from '../net/core/values/values.ts';
import type { OrderOptions } from '../roles/api/transaction.ts';
import type { Condition } from '../storage/core/conditions.ts';
import type { Reader } from '../storage/core/engine.ts';
import type { IndexDefinition } from '../storage/core/spaces/space-definition.ts';
import type { CallMeter } from './call-meter.ts';
import type { KeyScope } from './key-scope.ts';
import type { Row, SpaceLayout } from './space-layout.ts';

/** The number of rows that are fetched from the storage engine and decoded at a time. */
const BATCH_ROWS = 256;

export class LocalScan {
  readonly plan: SelectPlan;
  readonly #layout: SpaceLayout;
  readonly #scope: KeyScope | undefined;

  constructor(
    layout: SpaceLayout,
    scope: KeyScope | undefined,
    given: readonly Condition[],
    { after, ...options }: OrderOptions & { readonly after?: Row | undefined },
  ) {
    this.#layout = layout;
    this.#scope = scope;
    const { definition } = layout.stored;
    for (const { parts, values } of scope ? resolveConditions(definition, given, false) : [])
      scope?.requireParts(parts, values);
    const conditions = [...given, ...this.#ownRange(definition.indexes[0])];
    const unpaged = this.#planFor(conditions);
    const lead = this.#leadingCondition(unpaged, options);
    const isSame = lead.length === 0 && after === undefined;
    const plan = isSame ? unpaged : this.#planFor([...lead, ...conditions], after);
    if (lead[0] !== undefined && plan.index.name !== lead[0].operand)
      throw invalid(
        'index',
        `Index "${lead[0].operand}" of "${layout.name}" is a hash, and has no order.`,
      );
    this.plan = { ...plan, filters: [...plan.filters, ...this.#ownFilters(plan)] };
  }

  *tuples(reader: Reader, meter: CallMeter, first: number): Generator<Tuple, void> {
    let { after } = this.plan;
    for (let left = first; left > 0; ) {
      const scan = this.#run(reader, meter, {
        after,
        fields: undefined,
        rowsMax: Math.min(left, BATCH_ROWS),
      });
      const { rows } = scan;
      for (const bytes = new MsgpackReader(rows); bytes.position < rows.length; )
        yield readRemembering(bytes) as Tuple;
      if (scan.isLast) return;
      left -= scan.taken;
      after = scan.place;
    }
  }

  count(reader: Reader, meter: CallMeter): number {
    const rowsMax = Number.POSITIVE_INFINITY;
    return this.#run(reader, meter, { after: undefined, fields: 'none', rowsMax }).taken;
  }

  #run(
    reader: Reader,
    meter: CallMeter,
    limits: Pick<RowScanOptions, 'after' | 'fields' | 'rowsMax'>,
  ): RowScan {
    const { index, iterator, key, filters } = this.plan;
    const space = this.#layout.stored.definition;
    const bytesMax = Number.POSITIVE_INFINITY;
    const scan = new RowScan({ space, index, iterator, key, filters, bytesMax, ...limits });
    while (!scan.isOver) {
      const { seen, byteLength } = scan;
      scan.step(reader, Math.min(limits.rowsMax, BATCH_ROWS));
      meter.scanned(scan.seen - seen, scan.byteLength - byteLength);
    }
    return scan;
  }

  #planFor(conditions: readonly Condition[], after?: Row): SelectPlan {
    const bucketId = this.#scope?.call.bucketId;
    const query = { conditions, after, bucketId, forceMapCall: bucketId === undefined };
    // The last argument is the bucket count. The planner only checks that `bucketId` does not exceed it, so passing
    // `bucketId` itself is enough.
    return planSelect(this.#layout.stored, query, bucketId ?? 0);
  }

  /**
   * Returns a condition that forces the index and direction that the caller asked for, or none if `plan` already uses
   * them. The planner chooses both from the first condition, so the result must go before all other conditions.
   */
  #leadingCondition(
    plan: SelectPlan,
    { index = plan.index.name, order }: OrderOptions,
  ): Condition[] {
    if (order !== undefined && !['asc', 'desc'].includes(order))
      throw invalid('order', `order must be "asc" or "desc", not "${order}".`);
    const isSameIndex = index === plan.index.name;
    const planned = rowOrderOf(plan).isDownward ? 'desc' : 'asc';
    if (isSameIndex && (order ?? planned) === planned) return [];
    const { name, indexes } = this.#layout.stored.definition;
    const wanted = indexes.find((each) => each.name === index);
    if (wanted === undefined) throw invalid('index', `Space "${name}" has no index "${index}".`);
    const values = isSameIndex && plan.iterator === 'EQ' ? plan.key : this.#ownPrefix(wanted);
    return [{ operator: order === 'desc' ? '<=' : '>=', operand: index, values }];
  }

  #ownRange(index: IndexDefinition | undefined): Condition[] {
    const values = index === undefined ? [] : this.#ownPrefix(index);
    if (index === undefined || values.length === 0) return [];
    return [{ operator: '=', operand: index.name, values }];
  }

  /**
   * Returns the values of the index's leading parts, as far as the call's sharding key and bucket id determine them.
   */
  #ownPrefix({ parts }: IndexDefinition): Value[] {
    const values: Value[] = [];
    for (const { field } of parts) {
      const value = this.#scope?.valueOf(field);
      if (value === undefined) break;
      values.push(value);
    }
    return values;
  }

  /**
   * Returns the filters that confine a scan to the call's sharding key. The first ends the scan after that key's range
   * of the index, and the second excludes the rows of other keys.
   */
  #ownFilters(plan: SelectPlan): RowFilter[] {
    if (this.#scope === undefined) return [];
    const { format } = this.#layout.stored.definition;
    const prefix = this.#ownPrefix(plan.index);
    const along = rowOrderOf(plan).isDownward ? 'down' : 'up';
    const keyParts = this.#layout.keyFields.map(
      (field) => ({ field, type: format[field]?.type ?? 'scalar', isNullable: false }) as const,
    );
    const exact: RowFilter = {
      operator: '=',
      parts: keyParts,
      values: this.#scope.call.key,
      along: null,
    };
    if (prefix.length === 0 || plan.index.type === 'hash') return [exact];
    const parts = plan.index.parts.slice(0, prefix.length);
    return [{ operator: '=', parts, values: prefix, along }, exact];
  }
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
