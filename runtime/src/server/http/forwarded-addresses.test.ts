import assert from 'node:assert/strict';
import { it } from 'node:test';
import { failureLog } from '../../test-doubles/failure-log.ts';
import { identifyByHeader } from '../../test-doubles/protocol/identify-by-header.ts';
import { buildHttpApp } from './http-app.ts';

it("takes a client's address from trusted proxies without its port", async (t) => {
  const app = await buildHttpApp({
    ...{ failures: failureLog(), identify: identifyByHeader('right'), guarded: [], open: [] },
    trustedProxies: ['127.0.0.1', '10.0.0.0/8', 'fd00::/8'],
    application: [
      {
        role: 'web',
        plugin: async (scope) =>
          void scope.get('/', async ({ ip, ips, headers }) => [
            ip,
            ips?.at(-1),
            headers['x-forwarded-for'],
          ]),
      },
    ],
  });
  t.after(() => app.close());
  const seen = async (sent: string, remoteAddress = '127.0.0.1'): Promise<unknown> =>
    (await app.inject({ url: '/', remoteAddress, headers: { 'x-forwarded-for': sent } })).json();
  for (const [sent, ip] of [
    ['203.0.113.7', '203.0.113.7'],
    ['203.0.113.7:50001', '203.0.113.7'],
    ['[2001:db8::7]:50001', '2001:db8::7'],
    ['[2001:db8::7]', '2001:db8::7'],
    ['2001:db8::7', '2001:db8::7'],
    ['2001:db8::7:50001', '2001:db8::7'],
    ['::ffff:203.0.113.7', '::ffff:203.0.113.7'],
    ['203.0.113.7:1,10.0.0.2:2, [fd00::2]:3', '203.0.113.7'],
    ['192.0.2.1:1, 203.0.113.7:2, 10.0.0.2:3', '203.0.113.7'],
  ] as const)
    assert.deepEqual(await seen(sent), [ip, ip, sent]);
  assert.deepEqual(await seen('10.0.0.2:1', '192.0.2.9'), ['192.0.2.9', '192.0.2.9', '10.0.0.2:1']);
});
