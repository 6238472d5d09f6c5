import assert from 'node:assert/strict';
import { it } from 'node:test';
import { eventKinds } from '@tonearm/runtime/internal';
import { EVENT_KINDS } from './declarations/event-kinds.ts';
import { actorNotes, keyNotes, subjectNotes } from './event-notes.ts';

it("never presents a key's entries as complete", () => {
  const whole = { next: null, unhashedCalls: 0, isQuotaFull: false };
  assert.match(keyNotes(whole).join('\n'), /^The binary protocol.*not recorded\.$/);
  assert.match(keyNotes({ ...whole, next: 'position' })[0]!, /older entries/);
  assert.match(keyNotes({ ...whole, unhashedCalls: 1 })[0]!, /^1 other call has no hash/);
  assert.match(keyNotes({ ...whole, isQuotaFull: true })[0]!, /may have dropped entries/);
});

it('says what the entries of a space or function leave out', () => {
  const none = { space: undefined, function: undefined };
  assert.deepEqual(subjectNotes(none), []);
  assert.match(subjectNotes({ ...none, function: 'pay' }).join('\n'), /^The binary.*recorded\.$/);
  assert.match(subjectNotes({ ...none, space: 'order' })[0]!, /without naming it/);
});

it('suggests the prefixes of an actor who has no events', () => {
  assert.match(actorNotes('ci', 0)[0]!, /--actor token:ci, .* --actor sso:ci\.$/);
  assert.deepEqual([actorNotes('ci', 1), actorNotes('token:ci', 0)], [[], []]);
});

it('accepts exactly the kinds of events that the runtime records', () => {
  assert.deepEqual(
    EVENT_KINDS.filter((kind) => kind.includes('.')).toSorted(),
    eventKinds.toSorted(),
  );
});
