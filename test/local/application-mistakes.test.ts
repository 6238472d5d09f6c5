/** Common mistakes in an application are reported, or work as they do in Cartridge. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { startInstance } from '@tonearm/runtime/testing';

describe('PUT /admin/config', () => {
  it('lists the sections that it removed', async () => {
    const sections = { schema: { spaces: {} }, kept: { a: 1 }, text: { b: 1 }, dropped: 1 };
    await using instance = await startInstance({ roles: [], sections });
    const body = { kept: { a: 2 }, text: 'plain', dropped: null, absent: null };
    const put = () => instance.request('PUT', '/admin/config', body);
    assert.deepEqual(await put(), { status: 200, body: { removed: ['dropped', 'schema'] } });
    assert.deepEqual(await put(), { status: 200, body: { removed: [] } });
  });
});
