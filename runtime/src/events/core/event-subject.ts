/** Selects events by what they are about. */
import type { ListedEvent } from '../../contract/admin/events.ts';
import { type NameOf, withNames } from './event-target.ts';

/** An event must match every field that is not empty. */
export interface Subject {
  readonly space?: string | undefined;
  /** `ROLE.FUNCTION` or `ROLE/FUNCTION`. The role, or its first parts, may be left out. */
  readonly function?: string | undefined;
  /** A name or a UUID. It matches the events that happened on the instance, and those that name it. */
  readonly instance?: string | undefined;
  /** Words that the event must all contain, in any case. */
  readonly search?: string | undefined;
}

const SPACE_DETAILS = ['space', 'spaces'];
const INSTANCE_DETAILS = [
  ...['uuid', 'uuids', 'instance', 'instances', 'servers'],
  ...['previous', 'to', 'leaders', 'stopped', 'arguments'],
];

export function subjectMatcher(subject: Subject, nameOf: NameOf): (event: ListedEvent) => boolean {
  const { space = '', search = '' } = subject;
  const fn = (subject.function ?? '').replaceAll('/', '.');
  const instance = withNames(subject.instance ?? '', nameOf);
  const words = search.toLowerCase().match(/\S+/g) ?? [];
  const hasSpace = ({ details }: ListedEvent): boolean =>
    SPACE_DETAILS.some((field) => lists(String(details[field] ?? ''), space));
  const hasInstance = ({ details }: ListedEvent): boolean =>
    INSTANCE_DETAILS.some((field) =>
      lists(withNames(String(details[field] ?? ''), nameOf), instance),
    );
  return (event) =>
    (space === '' || hasSpace(event)) &&
    (fn === '' || `.${event.details['function'] ?? ''}`.endsWith(`.${fn}`)) &&
    (instance === '' || event.instance === instance || hasInstance(event)) &&
    (words.length === 0 || containsAll(event, words));
}

/** A detail is one name, or the start of the JSON of a list or an object. */
function lists(detail: string, name: string): boolean {
  return detail === name || detail.includes(JSON.stringify(name));
}

function containsAll(event: ListedEvent, words: readonly string[]): boolean {
  const { kind, actor, instance, message, target, details } = event;
  const parts = [kind, actor, instance, message, target, ...Object.values(details)];
  const text = parts.join('\n').toLowerCase();
  return words.every((word) => text.includes(word));
}
