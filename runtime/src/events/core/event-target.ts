/** Says what an entry of the audit log acted on. It is derived when the entry is read, so stored entries have it too. */
import type { ClusterEvent } from '../../contract/admin/events.ts';
import { categoryOf } from './timeline.ts';

/** Returns the name of an instance or a replica set, if the UUID is known. */
export type NameOf = (uuid: string) => string | undefined;

const UUID = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g;
/** These details describe the call itself, repeat the message or other details, or are too long for a line. */
const NO_TARGET = new Set([
  ...['action', 'outcome', 'operation', 'via', 'count', 'since', 'keyHash'],
  ...['unverifiedKubernetesUser', 'withheld', 'space', 'stream', 'ids', 'arguments'],
]);
/** The labels of the details whose UUIDs are shown as names. `uuid` is either an instance or a replica set. */
const LABELS = new Map([
  ['uuid', ''],
  ['uuids', 'instances: '],
  ['replicaSetUuid', 'replicaSet: '],
]);

export function withNames(text: string, nameOf: NameOf): string {
  return text.replaceAll(UUID, (uuid) => nameOf(uuid) ?? uuid);
}

/** Returns what the message leaves out, such as `storage-1-0, disabled: true`, or an empty string. */
export function targetOf(event: ClusterEvent, nameOf: NameOf): string {
  if (categoryOf(event) !== 'admin') return '';
  // A path separates a role from its function with either a dot or a slash.
  const path = String(event.details['action']).replaceAll('/', '.');
  const parts = Object.entries(event.details).flatMap(([field, value]) => {
    if (NO_TARGET.has(field) || value === '[]') return [];
    const text = withNames(String(value), nameOf);
    const isInPath = ['name', 'function'].includes(field) && path.endsWith(`.${text}`);
    return isInPath ? [] : `${LABELS.get(field) ?? `${field}: `}${text}`;
  });
  // A GraphQL call that was rejected has only its arguments.
  return parts.join(', ') || withNames(String(event.details['arguments'] ?? ''), nameOf);
}
