import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { adminRequest, capabilities, OLDEST_LEVEL } from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { Crud } from '../transfer/crud.ts';
import { callAdmin, rememberRelease } from './admin-client.ts';
import type { AdminTarget } from './admin-credentials.ts';
import { callWithOutput } from './live-output.ts';
import { Reply } from './reply.ts';

const SUPPORTED = {
  runtimeVersion: '0.6.0-dev',
  capabilities: capabilities.slice(0, OLDEST_LEVEL),
};
const TOO_OLD = { ...SUPPORTED, capabilities: capabilities.slice(0, OLDEST_LEVEL - 1) };
const REFUSAL = /older than 0\.6\.0: use the tonearm command of its own release, or upgrade/;

const READ = { ...adminRequest('listUsers'), answer: z.object({ isDone: z.boolean() }) };
const WRITE = { ...adminRequest('takeSnapshot'), answer: READ.answer };

function replyOf(body: unknown, status = 200): Reply {
  return new Reply(status, {}, Readable.from([Buffer.from(JSON.stringify(body))]));
}

function instanceOf(
  status: object,
  respond = (): Reply => replyOf({ isDone: true }),
): AdminTarget & { readonly paths: string[] } {
  const paths: string[] = [];
  const send = async (path: string): Promise<Reply> => {
    paths.push(path.replace(/\?.*/, ''));
    return path.startsWith('/admin/status') ? replyOf(status) : respond();
  };
  return { url: 'http://127.0.0.1:1', authorization: 'secret', send, paths };
}

describe("the check of an instance's release", () => {
  it('sends no change to an instance that is too old, whatever version it reports', async () => {
    for (const status of [TOO_OLD, { runtimeVersion: '0.6.0' }]) {
      const old = instanceOf(status);
      await assert.rejects(callAdmin(old, WRITE), REFUSAL);
      await assert.rejects(
        callWithOutput(old, WRITE, 'the snapshot', () => undefined),
        REFUSAL,
      );
      await assert.rejects(new Crud(old, 'default').call('insert_many', []), REFUSAL);
      assert.deepEqual([...new Set(old.paths)], ['/admin/status']);
    }
  });

  it("sends it no read either, where the path may be a role's", async () => {
    const old = instanceOf(TOO_OLD);
    await assert.rejects(callAdmin(old, adminRequest('listApplicationFunctions')), REFUSAL);
    assert.deepEqual(old.paths, ['/admin/status']);
  });

  it('costs a read nothing, and all changes one request unless the status is known', async () => {
    const target = instanceOf(SUPPORTED);
    for (const call of [READ, WRITE, WRITE]) await callAdmin(target, call);
    assert.deepEqual(target.paths, [READ.path, '/admin/status', WRITE.path, WRITE.path]);

    const known = instanceOf(SUPPORTED);
    rememberRelease(known, SUPPORTED);
    await callAdmin(known, WRITE);
    assert.deepEqual(known.paths, [WRITE.path]);
  });

  it('lets an instance that is too old serve what it understands of reads and backups', async () => {
    const old = instanceOf(TOO_OLD);
    for (const call of [READ, { ...WRITE, suitsAnyRelease: true }])
      assert.deepEqual(await callAdmin(old, call), { isDone: true });
  });

  it('explains a read that fails, but only if the instance is too old', async () => {
    const missing = { code: 'NOT_FOUND', message: 'There is no such user.' };
    const failures = [
      [() => replyOf(missing, 404), /no such user/],
      [() => replyOf('', 404), /responded with status 404/],
      [() => replyOf({}), /unexpected response/],
    ] as const;
    for (const [respond, error] of failures) {
      await assert.rejects(callAdmin(instanceOf(TOO_OLD, respond), READ), REFUSAL);
      await assert.rejects(callAdmin(instanceOf(SUPPORTED, respond), READ), error);
    }
  });

  it('sends nothing to an instance that lacks a newer route', async () => {
    const call = { ...READ, since: '0.7.0' };
    const previous = instanceOf(SUPPORTED);
    await assert.rejects(callAdmin(previous, call), /0\.6\.0-dev, and this needs 0\.7\.0 or later/);
    assert.deepEqual(previous.paths, ['/admin/status']);

    for (const runtimeVersion of ['0.7.0-dev', '0.7.0', '0.10.1', '1.0.0'])
      await callAdmin(instanceOf({ ...SUPPORTED, runtimeVersion }), call);
  });
});
