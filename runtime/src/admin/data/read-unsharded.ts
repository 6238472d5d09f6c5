/** Reads pages of rows that have no common order: those of one replica set, or of one after another. */
import { z } from 'zod';
import { joinRows, type RowSlice } from '../../crud/core/select/merge-rows.ts';
import { askLeader, type Leaders } from '../../failover/ask-leader.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { adminMethods } from '../peer-methods.ts';
import { requireAll } from './ask-sets.ts';
import { splitRows } from './core/merge-pages.ts';
import { explainScan, planScan } from './core/plan-scan.ts';
import { scansOf } from './scan-sets.ts';
import {
  badCursor,
  compareNames,
  type Holder,
  type Page,
  type PageRequest,
  type SpaceHolders,
  type SpaceReading,
} from './space-holders.ts';

/** The name of the replica set in which the next page begins, and the position there. */
const cursorSchema = z.tuple([z.string(), z.instanceof(Uint8Array).nullable()]);

/** `reason` says why the other replica sets are not read. */
export function readOne(leaders: Leaders, { uuid, local }: Holder, reason: string): SpaceReading {
  const { definition } = local;
  async function read({ conditions, after, limit }: PageRequest): Promise<Page> {
    const request = { space: definition.name, conditions, after: after ?? null, limit };
    const { rows, next, plan } = await askLeader(leaders, uuid, adminMethods.rows, request);
    return { rows, next, plan: { ...plan, reasons: [...plan.reasons.slice(0, 1), reason] } };
  }
  return { definition, read };
}

export function readInTurn(leaders: Leaders, sets: SpaceHolders): SpaceReading {
  const { holders, allowPartial } = sets;
  const { definition, scan } = scansOf(leaders, holders);

  async function read(request: PageRequest): Promise<Page> {
    const plan = planScan(definition, request.conditions);
    const [from, place] = cursorOf(request.after);
    const failures = [...sets.failures];
    const rows: (RowSlice & { readonly set: string })[] = [];
    let next: z.infer<typeof cursorSchema> | undefined;
    for (const holder of holders.filter(({ name }) => compareNames(name, from) >= 0)) {
      const { name } = holder;
      const limit = request.limit - rows.length;
      if (limit === 0) next ??= [name, null];
      if (next !== undefined) break;
      const after = name === from ? (place ?? undefined) : undefined;
      const found = await scan(holder, plan, { ...request, after, limit });
      if ('error' in found) {
        failures.push(found);
        continue;
      }
      rows.push(...splitRows(found.rows).map((row) => ({ ...row, set: name })));
      if (found.next !== null) next = [name, new Uint8Array(found.next)];
    }
    if (!allowPartial) requireAll(failures);
    return {
      rows: joinRows(rows),
      rowSets: rows.map(({ set }) => set),
      next: next === undefined ? null : encode(next),
      plan: explainScan(definition, plan, 'the replica sets are read one after another'),
      failures,
    };
  }

  return { definition, read };
}

function cursorOf(after: Uint8Array | undefined): z.infer<typeof cursorSchema> {
  if (after === undefined) return ['', null];
  const { data } = cursorSchema.safeParse(decode(after));
  if (data === undefined) throw badCursor();
  return data;
}
