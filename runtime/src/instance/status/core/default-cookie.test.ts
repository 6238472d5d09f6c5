import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultCookieIssues } from './default-cookie.ts';

describe('defaultCookieIssues', () => {
  const levels = (host: string, ...cookies: string[]): string[] =>
    defaultCookieIssues(cookies, host).map(({ level }) => level);

  it('is critical while the default cookie is accepted beyond loopback', () => {
    for (const host of ['0.0.0.0', '::', '10.1.2.3', '127.example.test', 'fe80::1'])
      assert.deepEqual(levels(host, 'new', 'secret-cluster-cookie'), ['critical'], host);
    for (const host of ['127.0.0.1', '127.1.2.3', 'localhost', '::1', '0:0:0:0:0:0:0:1'])
      assert.deepEqual(levels(host, 'secret-cluster-cookie'), [], host);
    assert.deepEqual(levels('0.0.0.0', 'another'), []);
  });
});
