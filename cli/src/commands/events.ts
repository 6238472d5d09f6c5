/** `tonearm events`, which prints the event timeline from oldest to newest. */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { toRfc3339 } from '@tonearm/runtime/internal';
import {
  adminRequest,
  type ListedEvent,
  listedEventSchema,
  type OperationArguments,
} from '@tonearm/runtime/internal/contract';
import { callAdmin, openAdminStream, requireRelease } from '../connection/admin-client.ts';
import { type AdminTarget, findTarget, type TargetOptions } from '../connection/admin-target.ts';
import { type Console, notify } from '../console.ts';
import { columns, printable } from '../terminal/columns.ts';
import { actorNotes, keyNotes, subjectNotes } from './event-notes.ts';

export interface EventsOptions extends TargetOptions {
  readonly output: 'table' | 'json';
  readonly kind?: readonly string[];
  readonly actor?: string;
  readonly space?: string;
  readonly function?: string;
  readonly instance?: string;
  readonly search?: string;
  readonly since?: string;
  readonly key?: string;
  readonly limit: number;
  readonly follow?: boolean;
}

const UNITS_MS: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};
const RECONNECT_MS = 1000;
const RECONNECTS_MAX = 30;

export async function printEvents(options: EventsOptions, console: Console): Promise<void> {
  const { kind, actor, limit, key, space, instance, search } = options;
  const subject = { space, function: options.function, instance, search };
  const query = { kind: kind?.join(), actor, ...subject, limit, since: timeOf(options.since) };
  const target = await findTarget(options, process.env);
  // An older instance would ignore these filters, and return every event.
  if (Object.values(subject).some(Boolean)) await requireRelease(target, '0.7.0');
  if (options.follow === true) return follow(target, query, options, console);

  const ofKey =
    key === undefined
      ? undefined
      : await callAdmin(target, adminRequest('findKeyEvents', { ...query, key }));
  const page = ofKey ?? (await callAdmin(target, adminRequest('listEvents', query)));
  const lines =
    options.output === 'json'
      ? [JSON.stringify(page, undefined, 2)]
      : columns(['TIME', 'KIND', 'ACTOR', 'MESSAGE'], page.events.toReversed().map(cellsOf));
  for (const line of lines) console.line(line);
  const notes = [
    ...actorNotes(actor, page.events.length),
    ...subjectNotes(subject),
    ...(ofKey ? keyNotes(ofKey) : []),
  ];
  for (const note of new Set(notes)) notify(printable(note));
}

/**
 * Prints events as they happen. It reconnects whenever the event stream closes, which an instance does every few
 * minutes and when it shuts down.
 */
async function follow(
  first: AdminTarget,
  query: NonNullable<OperationArguments<'streamEvents'>[0]>,
  options: EventsOptions,
  console: Console,
): Promise<void> {
  const printed = new Set<string>();
  let last: string | undefined;
  let target = first;
  let body = await openAdminStream(first, adminRequest('streamEvents', query).path);
  // `again` is the request path for reconnecting. A new connection normally resumes after the last event received. If
  // the first connection closes before any event arrives, there is none to resume from. So `again` also asks for
  // recent events, in order not to miss those that happen while the command is disconnected.
  const since = query.since ?? (options.limit === 0 ? new Date().toISOString() : undefined);
  const { path: again } = adminRequest('streamEvents', {
    ...query,
    since,
    limit: options.limit || 1000,
  });
  for (;;) {
    for await (const event of eventsOf(body)) {
      last = event.id;
      if (printed.has(event.id)) continue;
      printed.add(event.id);
      console.line(
        options.output === 'json' ? JSON.stringify(event) : printable(cellsOf(event).join('  ')),
      );
    }
    body = await reconnect(async (attempt) => {
      // With --kubernetes, each search starts a port forward, so a target is kept for as long as it responds.
      if (attempt > 1) target = await findTarget(options, process.env);
      return openAdminStream(target, again, last);
    });
  }
}

async function reconnect<T>(open: (attempt: number) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    await sleep(RECONNECT_MS);
    try {
      return await open(attempt);
    } catch (error) {
      if (attempt === RECONNECTS_MAX) throw error;
    }
  }
}

async function* eventsOf(body: Readable): AsyncGenerator<ListedEvent> {
  try {
    for await (const line of createInterface({ input: body })) {
      if (line.startsWith('data: ')) yield listedEventSchema.parse(JSON.parse(line.slice(6)));
    }
  } catch {
    // The connection broke, and the caller resumes after the last complete event.
  }
}

function cellsOf({ time, kind, actor, message, target, details }: ListedEvent): string[] {
  const reported = details['unverifiedKubernetesUser'];
  return [
    time,
    kind,
    reported === undefined ? actor : `${actor} (${reported}, unverified)`,
    target === undefined ? message : `${message} [${target}]`,
  ];
}

/** Converts an age such as `30m` into a time. Any other value is passed on for the instance to validate. */
function timeOf(since: string | undefined): string | undefined {
  const [, count, unit = ''] = /^(\d{1,6})([smhd])$/.exec(since ?? '') ?? [];
  const unitMs = UNITS_MS[unit];
  if (unitMs === undefined) return since && toRfc3339(since);
  return new Date(Date.now() - Number(count) * unitMs).toISOString();
}
