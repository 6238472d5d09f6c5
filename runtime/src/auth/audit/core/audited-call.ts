/** A call as the audit log gets it, and the event and log line that it becomes. */
import type { NewEvent } from '../../../events/core/new-event.ts';
import { auditActorOf } from '../../core/audit-actor.ts';
import type { Identity } from '../../core/identity.ts';

export type AuditKind = 'admin.action' | 'admin.read';

/** A sharding key, as the list of its parts or as a person has typed it. */
export type AuditedKey = readonly unknown[] | string;

export interface AuditedCall {
  readonly caller: Identity;
  readonly kind: AuditKind;
  /** What the caller sent, such as `POST /admin/promote` or `mutation edit_topology`. It must hold no key. */
  readonly action: string;
  readonly operation: string;
  readonly via: string;
  /** `ok`, `partial` for a batch with failed rows, or an error code. */
  readonly outcome: string;
  /** What was acted on, such as the `space`. They must hold no key, row or secret. */
  readonly details: Readonly<Record<string, string>>;
  /** Set if the call reads or changes rows. Its entries then have a `count`, and a quota apart from admin actions. */
  readonly isOfRows: boolean;
  /**
   * Set for a GET, to what tells it from others with the same action and details, such as its page. It may hold a key,
   * and is never written.
   */
  readonly query?: string | undefined;
  /** Finds the call's key. It runs only for a call that gets its own entry, and may throw if the input is invalid. */
  readonly key?: (() => AuditedKey | undefined) | undefined;
}

/** The calls that one entry stands for. */
export interface Summary {
  readonly call: AuditedCall;
  readonly count: number;
  /** When the first of them ended, in milliseconds since 1970. */
  readonly sinceMs: number;
}

export interface AuditEntry {
  readonly event: NewEvent;
  readonly logFields: Readonly<Record<string, unknown>>;
}

export const DETAIL_LENGTH_MAX = 300;

const OUTCOME_TEXTS = new Map([
  ['ok', ''],
  ['partial', ' had failed rows'],
  // These two summarize calls with too many different subjects.
  ['failed', ' failed'],
  ['various', ' on other spaces or functions'],
]);

/** Cuts a name that the caller has chosen. The copy matters, because a slice would keep a whole request body in memory. */
export function shortened(text: string): string {
  return text.length <= DETAIL_LENGTH_MAX
    ? text
    : text.slice(0, DETAIL_LENGTH_MAX).split('').join('');
}

/** A caller without credentials is never recorded, because anyone could otherwise fill the audit log. */
export function isAuthenticated({ role, grants }: Identity): boolean {
  return role !== null || grants !== undefined;
}

export function singleEntry(call: AuditedCall, keyHash: string | undefined): AuditEntry {
  return entryOf(call, { ...(call.isOfRows && { count: 1 }), ...(keyHash && { keyHash }) });
}

export function summaryEntry({ call, count, sinceMs }: Summary): AuditEntry {
  return entryOf(call, { count, since: new Date(sinceMs).toISOString() });
}

function entryOf(
  { caller, kind, action, operation, via, outcome, details, isOfRows }: AuditedCall,
  more: { readonly count?: number; readonly since?: string; readonly keyHash?: string },
): AuditEntry {
  const { actor, details: ofActor } = auditActorOf(caller);
  const { space, function: fn, stream } = details;
  const message = [
    action,
    space === undefined && stream === undefined ? '' : ` on ${space ?? stream}`,
    OUTCOME_TEXTS.get(outcome) ?? ` failed: ${outcome}`,
    more.since === undefined ? '' : ` (${more.count} more ${more.count === 1 ? 'call' : 'calls'})`,
  ].join('');
  return {
    event: {
      kind,
      actor,
      level: outcome === 'ok' ? 'info' : 'warning',
      message,
      details: { action, outcome, ...ofActor, operation, via, ...more, ...details },
    },
    logFields: {
      ...{ actor, action, outcome, ...ofActor, ...more },
      ...(isOfRows && { kind, space, function: fn, stream }),
    },
  };
}
