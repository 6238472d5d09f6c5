/**
 * Describes operations apart from the interface that carries them, and lists those that several interfaces share. The
 * application imports this file too, to run operations inside a role.
 */
import type {
  FunctionClient,
  MutationCallOptions,
  RoleContext,
  TypedSpace,
} from '@tonearm/runtime/role';
import type { FunctionsOf } from '../../../runtime/src/roles/api/function-client.ts';
import { account, draft, item } from './app/spaces.ts';
import type { store } from './app/store.ts';
import { idOf, itemOf, LARGE, type Owners, ownerOf, SMALL } from './data.ts';
import type { Effect } from './effect.ts';

export const CALLERS = 64;

export interface Shape {
  /** The number of operations in flight. Default: `CALLERS`. */
  readonly callers?: number;
  /** The number of rows or deliveries in one operation, by which its cost is divided. Default: 1. */
  readonly units?: number;
  /** What the operations must have written in the end. */
  readonly effect?: Effect;
}

export interface Operation<Via> extends Shape {
  /** Resolves with whether the result is right. `at` is a number that no earlier operation has had. */
  readonly run: (via: Via, at: number) => Promise<boolean>;
}

/** Calls a function by its name. A failure rejects with an error that has a `code`. */
export type Caller = (
  name: string,
  input?: unknown,
  options?: MutationCallOptions,
) => Promise<unknown>;

type Functions = FunctionClient<FunctionsOf<typeof store>>;
type InputOf<Name extends keyof Functions> = Parameters<Functions[Name]>[0];

export interface CrudSpaces {
  readonly account: TypedSpace<typeof account>;
  readonly item: TypedSpace<typeof item>;
  readonly draft: TypedSpace<typeof draft>;
}

export function callerOf(functions: object): Caller {
  const methods = functions as Record<string, (...args: unknown[]) => Promise<unknown>>;
  return (name, input, options) => methods[name]!(input, options);
}

export function crudSpacesOf(crud: Pick<RoleContext['crud'], 'space'>): CrudSpaces {
  return { account: crud.space(account), item: crud.space(item), draft: crud.space(draft) };
}

export function reading<Name extends keyof Functions>(
  name: Name,
  inputOf: (at: number) => InputOf<Name>,
  isRight: (result: unknown, at: number) => boolean,
  shape?: Shape,
): Operation<Caller> {
  return { ...shape, run: async (call, at) => isRight(await call(name, inputOf(at)), at) };
}

export function writing<Name extends keyof Functions>(
  name: Name,
  inputOf: (at: number) => InputOf<Name>,
  shape: Shape & { readonly effect: Effect },
  optionsOf?: (at: number) => MutationCallOptions,
): Operation<Caller> {
  return { ...shape, run: (call, at) => call(name, inputOf(at), optionsOf?.(at)).then(() => true) };
}

export function failing(
  name: keyof Functions,
  inputOf: (at: number) => unknown,
  code: string,
): Operation<Caller> {
  return { run: (call, at) => failsWith(code, call(name, inputOf(at))) };
}

export function failsWith(code: string, call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => false,
    (error: unknown) => {
      if ((error as { readonly code?: unknown }).code !== code) throw error;
      return true;
    },
  );
}

/** Accepts an object or a tuple, so that one check serves Tonearm and Tarantool. */
export function isRowOf(row: unknown, key: string): boolean {
  return typeof row === 'object' && row !== null && Object.values(row).includes(key);
}

/** Returns a check for a list of `count` rows, of the owner that the operation has asked for. */
export function hasRows(count: number, owners: Owners): (rows: unknown, at: number) => boolean {
  return (rows, at) =>
    Array.isArray(rows) && rows.length === count && isRowOf(rows.at(-1), ownerOf(owners, at));
}

export const anAccount = (at: number): { id: string } => ({ id: idOf(at) });
export const aSmallOwner = (at: number): { owner: string } => ({ owner: ownerOf(SMALL, at) });
export const aLargeOwner = (at: number): { owner: string } => ({ owner: ownerOf(LARGE, at) });
export const aDraft = (at: number): ReturnType<typeof itemOf> => itemOf(`new-${at % 5000}`, at);

export const ADD_ONE = [['+', 'balance', 1]] as const;
export const ADDS_BALANCE: Effect = { kind: 'adds', space: 'account', field: 'balance' };
export const STAMPS_BALANCE: Effect = { ...ADDS_BALANCE, kind: 'stamps' };
export const INSERTS_DRAFT: Effect = { kind: 'inserts', space: 'draft', field: 'n' };

export const functionCalls = {
  get: reading('get', anAccount, (row, at) => isRowOf(row, idOf(at))),
  update: writing('update', anAccount, { effect: ADDS_BALANCE }),
  list: reading('list', aSmallOwner, hasRows(SMALL.rows, SMALL)),
  refuse: failing('refuse', anAccount, 'INSUFFICIENT_FUNDS'),
};

export const crudCalls = {
  get: { run: async (crud, at) => (await crud.account.get(idOf(at)))?.id === idOf(at) },
  update: {
    effect: ADDS_BALANCE,
    run: async (crud, at) => (await crud.account.update(idOf(at), ADD_ONE))?.id === idOf(at),
  },
  select: {
    async run(crud, at) {
      const rows = await crud.item.select([['=', 'owner', ownerOf(SMALL, at)]], { first: 10 });
      return hasRows(10, SMALL)(rows, at);
    },
  },
} satisfies Record<string, Operation<CrudSpaces>>;
