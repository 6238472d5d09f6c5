/** React hooks for the browser client. No other entry point imports React, so applications need it only for this one. */
export { type ListOptions, type ListState, useList } from './use-list.ts';
export { type MutationState, type UseMutationOptions, useMutation } from './use-mutation.ts';
export { type QueryOptions, skip, useQuery } from './use-query.ts';
export type { QueryState } from './watch-store.ts';
