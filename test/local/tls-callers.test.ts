/** Tests how the operator and the CLI call a cluster that uses TLS. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createPlainServer, type Server } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '@tonearm/runtime/internal/foundation';
import { send } from '../../cli/src/connection/admin-client.ts';
import { loopbackTarget } from '../../cli/src/connection/trust.ts';
import { HttpAdminApi } from '../../operator/src/adapters/http-admin-api.ts';
import {
  ed25519KeyGenerator,
  OperatorTokens,
} from '../../operator/src/adapters/operator-tokens.ts';
import { createCa, issue } from '../support/certificates.ts';

async function listen(test: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  test.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('an operator that has just started', () => {
  it('sends no token in plaintext to a cluster whose certificates it has not read', async (test) => {
    let requests = 0;
    const server = createPlainServer((_request, response) => {
      requests += 1;
      response.writeHead(404).end();
    });
    const target = { address: await listen(test, server), cluster: 'a/b', clusterUuid: 'c' };
    const { privateKey } = ed25519KeyGenerator.generate();
    const api = new HttpAdminApi(new OperatorTokens(privateKey, systemClock));
    test.after(() => api.close());
    await assert.rejects(api.backup({ ...target, needsTls: true }, 'x'), { code: 'UNREACHABLE' });
    assert.equal(requests, 0);
    await assert.rejects(api.backup({ ...target, needsTls: false }, 'x'));
    assert.equal(requests, 1);
  });
});

describe('a forwarded port', () => {
  it("is verified by the cluster's name and CA, and passes session cookies on", async (test) => {
    const servername = 'shop.default.svc';
    const { ca, cert, key } = await issue(await createCa(), servername);
    const server = createServer({ cert, key }, (_request, response) => {
      response.writeHead(200, { 'set-cookie': ['lsid=1', 'other=2'] }).end('ok');
    });
    const address = await listen(test, server);
    const get = (tls: { ca: string; servername: string }): ReturnType<typeof send> =>
      send(loopbackTarget(address, 'cookie', tls), '/', {});
    const response = await get({ ca, servername });
    assert.equal(await response.text(), 'ok');
    assert.deepEqual(response.headers['set-cookie'], ['lsid=1', 'other=2']);
    await assert.rejects(get({ ca, servername: 'other.default.svc' }), /does not match/);
    const { cert: foreign } = await createCa();
    await assert.rejects(get({ ca: foreign, servername }), /is not trusted/);
    await assert.rejects(
      send({ url: `https://${address}`, authorization: '' }, '/', {}),
      /--ca-file/,
    );
  });
});
