/**
 * The Web UI's cache of admin API responses, and the queries that several pages share. Polling stops while the browser
 * tab is hidden.
 */
import { QueryCache, QueryClient, type UseQueryResult, useQuery } from '@tanstack/react-query';
import type { GrantLists, OperatorStatus, UserRole } from '@tonearm/runtime/internal/contract';
import { graphql, hasCode, request } from './client.ts';
import type { OverviewQuery, ReplicaSetFragment } from './operations.ts';
import { loginFinished, resumeSession } from './sso.ts';

export const POLL_MS = 2000;

export const queries: QueryClient = new QueryClient({
  defaultOptions: { queries: { retry: false, networkMode: 'always' } },
  queryCache: new QueryCache({
    onError: (error, { queryKey }) => {
      if (
        (hasCode(error, 'UNAUTHORIZED') || hasCode(error, 'FORBIDDEN')) &&
        queryKey[0] !== 'auth/session'
      )
        void queries.invalidateQueries({ queryKey: ['auth/session'] });
    },
  }),
});

export function useGet<Result>(
  path: string,
  everyMs: number | false = false,
  enabled = true,
): UseQueryResult<Result> {
  const queryFn = (): Promise<Result> => request('GET', path);
  return useQuery({ queryKey: [path], queryFn, refetchInterval: everyMs, enabled });
}

export interface Session {
  readonly name: string;
  readonly fullname?: string;
  readonly role: UserRole | null;
  /** Present if grants narrow the role. */
  readonly grants?: GrantLists;
  readonly via: string;
  readonly authEnabled: boolean;
  readonly backend: Readonly<Record<'listUsers' | 'addUser' | 'editUser' | 'removeUser', boolean>>;
}

export function useSession(): UseQueryResult<Session> {
  const queryFn = async (): Promise<Session> => {
    await loginFinished();
    const session = await request<Session>('GET', 'auth/session');
    const isResumed = session.via === 'anonymous' && (await resumeSession());
    if (isResumed) return request('GET', 'auth/session');
    if (session.role === null) await confirmLoginEnded();
    return session;
  };
  return useQuery({ queryKey: ['auth/session'], queryFn, staleTime: 60_000 });
}

/**
 * An instance that cannot fetch the newest config reports every user as anonymous. That must not end a login, so this
 * rejects unless a request that needs one is rejected for that reason.
 */
async function confirmLoginEnded(): Promise<void> {
  if (queries.getQueryData<Session>(['auth/session'])?.role == null) return;
  await request('GET', 'ui/settings').catch((error: unknown) => {
    if (hasCode(error, 'NOT_READY') || hasCode(error, 'OFFLINE')) throw error;
  });
}

interface Rights {
  /** Whether the role may write. Grants may narrow that to failover, and to some functions and jobs. */
  readonly isEditor: boolean;
  /** Whether the user may change the config, the topology and any data. */
  readonly canWrite: boolean;
  readonly isAdmin: boolean;
}

/**
 * Returns the user's rights, which the UI uses to decide which controls to show. This is not a security check: the
 * instance checks the rights again on every request.
 */
export function useRights(): Rights {
  return rightsOf(useSession().data);
}

export function rightsOf(session = queries.getQueryData<Session>(['auth/session'])): Rights {
  const isAdmin = session?.role === 'admin';
  const isEditor = isAdmin || session?.role === 'editor';
  return { isEditor, canWrite: isEditor && session.grants === undefined, isAdmin };
}

export type Overview = NonNullable<OverviewQuery['cluster']> & {
  readonly sets: readonly ReplicaSetFragment[];
  readonly unconfigured: readonly { readonly uri: string; readonly alias: string | null }[];
  /** Whether the instance that serves the page has a cluster config. */
  readonly isConfigured: boolean;
};

async function fetchOverview(): Promise<Overview> {
  const { cluster, replicasets, servers } = await graphql('Overview', {});
  if (cluster === null) throw new Error('The response has no cluster.');
  return {
    ...cluster,
    sets: (replicasets ?? []).filter((set) => set !== null),
    unconfigured: (servers ?? []).flatMap((one) => (one?.status === 'unconfigured' ? [one] : [])),
    isConfigured: typeof cluster.self?.uuid === 'string',
  };
}

/**
 * Returns how often to refresh the overview. Each refresh queries every instance, so a large cluster is polled less
 * often.
 */
export function pollInterval(overview: Overview | undefined): number {
  const instances = overview?.sets.reduce((sum, set) => sum + set.servers.length, 0) ?? 0;
  return instances > 100 ? 5000 : POLL_MS;
}

/**
 * Returns the cluster overview. It is refreshed periodically only while a mounted component has set `polls` to true.
 */
export function useOverview(polls = false): UseQueryResult<Overview> {
  return useQuery({
    queryKey: ['overview'],
    queryFn: fetchOverview,
    staleTime: POLL_MS,
    refetchInterval: ({ state }) => polls && pollInterval(state.data),
  });
}

/**
 * Returns the operator's status. It is undefined if the cluster has no operator, or the operator has not reported yet.
 */
export function useOperator(overview: Overview): OperatorStatus | undefined {
  const isManaged = overview.managed_by_operator;
  const { data } = useGet<{ status: OperatorStatus | null }>('operator', POLL_MS, isManaged);
  return data?.status ?? undefined;
}
