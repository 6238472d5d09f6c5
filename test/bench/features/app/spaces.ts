/** The spaces of the measured application. Tarantool has the first four too, in `targets/features.lua`. */
import { defineSpace } from '@tonearm/runtime/role';
import { z } from 'zod';

const BY_ID = { primaryKey: ['id'], shardingKey: ['id'] } as const;
const BY_OWNER = { primaryKey: ['owner', 'n'], shardingKey: ['owner'] } as const;
const ACCOUNT = { id: 'string', name: 'string', balance: 'unsigned', tier: 'string' } as const;
const ITEM = {
  owner: 'string',
  n: 'unsigned',
  status: 'string',
  price: 'unsigned',
  title: 'string',
} as const;

export const line = z.object({ sku: z.string(), quantity: z.int(), price: z.int() });

export const account = defineSpace({ name: 'account', fields: ACCOUNT, ...BY_ID });

export const item = defineSpace({
  name: 'item',
  fields: ITEM,
  ...BY_OWNER,
  indexes: { by_status: ['owner', 'status'], price: ['price'] },
});

/** Takes the inserts, so that the other spaces keep their sizes. */
export const draft = defineSpace({ name: 'draft', fields: ITEM, ...BY_OWNER });

/** Each owner is a leaderboard. */
export const score = defineSpace({
  name: 'score',
  fields: { owner: 'string', n: 'unsigned', points: 'unsigned' },
  ...BY_OWNER,
  indexes: { by_points: ['owner', 'points'] },
});

export const archive = defineSpace({ name: 'archive', fields: ITEM, ...BY_OWNER, engine: 'disk' });

export const invoice = defineSpace({
  name: 'invoice',
  fields: {
    owner: 'string',
    n: 'unsigned',
    amount: 'decimal',
    fee: 'decimal',
    issued_at: 'datetime',
    token: 'uuid',
  },
  ...BY_OWNER,
});

export const cart = defineSpace({
  name: 'cart',
  fields: {
    id: 'string',
    revision: 'unsigned',
    address: 'map',
    lines: { type: 'array', of: line },
  },
  ...BY_ID,
});

export const article = defineSpace({
  name: 'article',
  fields: { id: 'string', revision: 'unsigned', body: 'string' },
  ...BY_ID,
});

/** Has the features of a schema that cost time on each write: a zod schema, a default, a collation and a multikey index. */
export const contact = defineSpace({
  name: 'contact',
  fields: {
    id: 'string',
    revision: 'unsigned',
    name: { type: 'string', collation: 'unicode_ci', schema: z.string().min(1).max(100) },
    tier: { type: 'string', default: 'basic' },
    tags: { type: 'array', of: 'string' },
  },
  ...BY_ID,
  indexes: { name: ['name'], tag: ['tags[*]'] },
});

/** The streams capture these two, for a handler in the role and for a consumer outside the cluster. */
export const handledAccount = defineSpace({ name: 'handled_account', fields: ACCOUNT, ...BY_ID });
export const consumedAccount = defineSpace({ name: 'consumed_account', fields: ACCOUNT, ...BY_ID });

/** Lists the users whom the guard of the browser API admits to an owner's items. */
export const member = defineSpace({
  name: 'member',
  fields: { owner: 'string', user: 'string' },
  primaryKey: ['owner', 'user'],
  shardingKey: ['owner'],
});

export const tariff = defineSpace({
  name: 'tariff',
  fields: { sku: 'string', price: 'unsigned' },
  primaryKey: ['sku'],
  shardingKey: 'everywhere',
});

export const login = defineSpace({
  name: 'login',
  fields: { id: 'string', user: 'string', expires_at: 'unsigned' },
  ...BY_ID,
  indexes: { expires_at: ['expires_at'] },
});

/** The commands import and export this space. */
export const sale = defineSpace({
  name: 'sale',
  fields: {
    id: 'string',
    customer: 'string',
    city: 'string',
    quantity: 'unsigned',
    total: 'decimal',
    sold_at: 'datetime',
    note: 'string',
  },
  ...BY_ID,
});

const AWARD = { owner: 'string', n: 'unsigned', points: 'unsigned' } as const;

export const award = defineSpace({
  name: 'award',
  fields: AWARD,
  ...BY_OWNER,
  totals: { owners: { by: ['owner'], sum: ['points'], indexes: { points: ['points'] } } },
});

/** These two hold the same as `award` and its total, and a mutation writes both. */
export const plainAward = defineSpace({ name: 'plain_award', fields: AWARD, ...BY_OWNER });
export const awardSum = defineSpace({
  name: 'award_sum',
  fields: { owner: 'string', count: 'unsigned', points: 'unsigned' },
  primaryKey: ['owner'],
  shardingKey: ['owner'],
  indexes: { points: ['points'] },
});

export const shardedSpaces = [
  ...[award, plainAward, awardSum],
  ...[account, item, draft, archive, invoice, cart, article, contact],
  ...[handledAccount, consumedAccount, member, login, sale, score],
];
