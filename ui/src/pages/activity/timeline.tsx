/** The event timeline and audit log. */
import { useInfiniteQuery } from '@tanstack/react-query';
import type { EventPage } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { type Overview, POLL_MS } from '../../api/queries.ts';
import { Card } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { setParams } from '../../shell/route.ts';
import { EventFilters, useEventFilters } from './event-filters.tsx';
import { EventRow } from './event-row.tsx';
import { InstanceSelect } from './instance-select.tsx';

const KINDS = {
  '': 'All events',
  leader: 'Leader changes',
  config: 'Config changes',
  'instance,role': 'Instances and roles',
  repair: 'Repairs',
  backup: 'Backups',
  rollout: 'Rolling updates',
  'rebalance,vshard': 'Buckets',
  admin: 'Audit log',
  'admin.action,admin.console': 'Audit log: changes',
  'admin.read': 'Audit log: reads',
  auth: 'Logins',
};

export function Timeline({ overview }: { overview: Overview }): ReactNode {
  const filters = useEventFilters();
  const { kind = '', actor, space, function: fn } = filters;
  const query = useInfiniteQuery({
    queryKey: ['events', filters],
    initialPageParam: '',
    queryFn: ({ pageParam: before }) => {
      const params = new URLSearchParams({ ...filters, limit: '30', ...(before && { before }) });
      return request<EventPage>('GET', `events?${params.toString()}`);
    },
    getNextPageParam: ({ next }) => next,
    refetchInterval: 2 * POLL_MS,
  });
  const events = query.data?.pages.flatMap((page) => page.events) ?? [];
  const actions = (
    <>
      <InstanceSelect label="Events of" overview={overview} />
      <select
        aria-label="Kind of event"
        value={kind}
        onChange={({ target }) => setParams({ kind: target.value })}
      >
        {Object.entries(KINDS).map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
        {!Object.hasOwn(KINDS, kind) && <option>{kind}</option>}
      </select>
    </>
  );
  return (
    <Card
      title="Events"
      subtitle="Dashed lines in the charts mark leader changes, config changes, rolling updates, crashes and rebalancing."
      actions={actions}
    >
      <EventFilters actors={events.map((event) => event.actor)} />
      {(space ?? fn) !== undefined && (
        <Notice tone="info">
          The binary protocol, end users and jobs are not recorded.
          {space !== undefined &&
            ' Functions, routes and key lookups may use this space without naming it.'}
        </Notice>
      )}
      <Loaded query={query}>
        {() =>
          events.length === 0 ? (
            <Empty icon="activity" title="No such events">
              {actor?.includes(':') === false &&
                `An API token is named token:${actor}, and a user of single sign-on sso:${actor}.`}
            </Empty>
          ) : (
            <ol className="timeline">
              {events.map((event) => (
                <EventRow key={event.id} event={event} />
              ))}
            </ol>
          )
        }
      </Loaded>
      {query.hasNextPage && (
        <div className="pager">
          <button type="button" className="button small" onClick={() => void query.fetchNextPage()}>
            Show older events
          </button>
        </div>
      )}
    </Card>
  );
}
