/** Turns a request for events into a query, which shows each event as its caller may see it. */
import { hasRight } from '../../auth/core/identity.ts';
import type { monitoringOperations } from '../../contract/operations/monitoring.ts';
import { subjectMatcher } from '../../events/core/event-subject.ts';
import { type NameOf, targetOf } from '../../events/core/event-target.ts';
import type { EventQuery, ShowEvent } from '../../events/events.ts';
import { eventWithoutQuotes } from '../grants/core/without-quotes.ts';
import type { AdminServices, Call } from './implementation.ts';

type Request = Pick<Call<typeof monitoringOperations.listEvents>, 'caller' | 'input'>;
type Services = Pick<AdminServices, 'admin' | 'topology'>;

export function eventQueryOf(
  { caller, input }: Request,
  services: Services,
): EventQuery & { readonly show: ShowEvent } {
  const { kind, actor, since, before, limit, ...subject } = input;
  const kinds = kind?.split(',').filter((one) => one !== '');
  const nameOf = namesIn(services);
  const matches = subjectMatcher(subject, nameOf);
  const show: ShowEvent = (stored) => {
    // The filters get only what the caller may see. A search could otherwise spell out a hidden text.
    const event = caller.grants === undefined ? stored : eventWithoutQuotes(stored);
    const target = targetOf(event, nameOf);
    const listed = target === '' ? event : { ...event, target };
    return matches(listed) ? listed : undefined;
  };
  return { kinds, actor, since, before, limit, show, withLogins: hasRight(caller, 'admin') };
}

/** The topology forgets the name of an expelled instance, but the event of its expulsion has it. */
function namesIn({ admin, topology }: Services): NameOf {
  const { servers, replicasets } = topology();
  let expelled: ReadonlyMap<unknown, string> | undefined;
  return (uuid) => {
    const server = servers[uuid];
    if (server !== 'expelled') return (server ?? replicasets[uuid])?.alias;
    expelled ??= new Map(
      admin.events
        .list({ kinds: ['instance.expelled'], limit: Infinity })
        .events.map(({ details, instance }) => [details['uuid'], instance]),
    );
    return expelled.get(uuid);
  };
}
