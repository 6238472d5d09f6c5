import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import type { ClusterEvent } from '../../../contract/admin/events.ts';
import { type InstanceStatus, instanceStatusSchema } from '../../../contract/instance-status.ts';
import { raise } from '../../../contract/issues/issue-codes.ts';
import { eventWithoutQuotes, issueWithoutQuotes, statusWithoutQuotes } from './without-quotes.ts';

const QUOTE = 'row ["ann"]';
const FREE_TEXT = /error|message|reason|cause|warning|promotion/i;

/** Builds a value with every field of a schema, in which each free text is its own path. */
function sample(schema: z.core.JSONSchema.BaseSchema, path = ''): unknown {
  const part = (inner: unknown, at = path): unknown => sample(inner as typeof schema, at);
  if (schema.anyOf !== undefined) return part(schema.anyOf[0]);
  if (schema.type === 'array') return [part(schema.items)];
  if (schema.properties === undefined) return FREE_TEXT.test(path) ? `<${path}>` : 'plain';
  const fields = Object.entries(schema.properties);
  return Object.fromEntries(fields.map(([name, inner]) => [name, part(inner, `${path}.${name}`)]));
}

describe('what a caller with grants sees', () => {
  it('of a status has only the free texts that are known to quote no row', () => {
    const full = sample(z.toJSONSchema(instanceStatusSchema, { io: 'input' })) as InstanceStatus;
    assert.deepEqual(JSON.stringify(statusWithoutQuotes(full)).match(/(?<=<)[\w.]+(?=>)/g), [
      '.rebalancers.reason',
      '.rebalancers.cause',
      '.rebalancers.byCosts.skews.message',
      '.archive.verdict.message',
      '.sealBreak.message',
      '.repair.reason',
    ]);
  });

  it('of an issue is its text only if its code is known to quote no row', () => {
    const plain = raise('warning', 'memory-low', 'Little memory is left.');
    assert.deepEqual(issueWithoutQuotes(plain), plain);
    const others = [
      raise('warning', 'rebalancing-stalled', QUOTE, { cause: QUOTE }),
      { ...plain, message: QUOTE, code: 'role-reported' },
      { ...plain, message: QUOTE, code: 'of-a-later-release', topic: 'later' },
      { level: 'warning', topic: 'memory', message: QUOTE },
    ] as const;
    assert.doesNotMatch(JSON.stringify(others.map(issueWithoutQuotes)), /ann/);
  });

  it('of an event is neither the key that an earlier release recorded, nor the text of an unknown kind', () => {
    const event = (kind: string, message: string): ClusterEvent => ({
      ...{ id: '1', time: '', level: 'info', actor: 'eve', instance: '', kind, message },
      details: { outcome: 'ok', key: QUOTE },
    });
    const action = eventWithoutQuotes(event('admin.action', 'POST /admin/keys/restore'));
    assert.partialDeepStrictEqual(action, {
      message: 'POST /admin/keys/restore',
      details: { outcome: 'ok' },
    });
    assert.doesNotMatch(
      JSON.stringify([action, eventWithoutQuotes(event('later.kind', QUOTE))]),
      /ann/,
    );
  });
});
