/** Tests that the habits and failures of providers neither block a login, nor end or extend a session wrongly. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, beforeEach, describe, it } from 'node:test';
import { SessionFile, toSaved } from '../../cli/src/connection/session-file.ts';
import { withSession } from '../../cli/src/connection/sso-session.ts';
import { GrantCache } from '../../runtime/src/auth/core/grants.ts';
import { ScryptAuthCrypto } from '../../runtime/src/auth/scrypt-auth-crypto.ts';
import { OpenIdProvider } from '../../runtime/src/auth/sso/adapters/openid-provider.ts';
import { type HeldSession, SsoRealm } from '../../runtime/src/auth/sso/sso-realm.ts';
import { ssoSessionSchema, ssoSettingsSchema } from '../../runtime/src/contract/security/sso.ts';
import { nodePlatform } from '../../runtime/src/instance/adapters/node-platform.ts';
import { COOKIE, OneInstance } from '../../runtime/src/testing/one-instance.ts';
import { SimulatedClock } from '../../runtime/src/testing/simulated-clock.ts';
import { asAdmin } from '../support/certificates.ts';
import { type Script, ScriptedProvider } from '../support/servers/scripted-provider.ts';
import { waitUntil } from '../support/wait-until.ts';

const CALLBACK = 'http://localhost:8250/callback';
const SETTINGS = {
  ...{ clientId: 'tonearm', clientSecret: 'a-secret_1.0' },
  groups: [{ name: 'platform', role: 'admin' }],
};
const EMAIL = { email: 'ada@example.com' };
const KEYCLOAK = {
  discovery: { scopes_supported: ['openid', 'email', 'groups', 'offline_access', 'web-origins'] },
};

describe('a session of single sign-on', () => {
  const crypto = new ScryptAuthCrypto('cookie', nodePlatform);
  let provider: ScriptedProvider;
  let realm: SsoRealm;
  let minutes = 0;

  function configure(changes: object = {}, isUpgraded = true): void {
    const clock = Object.assign(new SimulatedClock(), { wallMs: () => minutes * 60_000 });
    realm = new SsoRealm({
      grants: new GrantCache(),
      ...{ crypto, clock, clusterUuid: 'cluster', sessionSeconds: () => 86_400 },
      settings: ssoSettingsSchema.parse({ ...SETTINGS, issuer: provider.issuer, ...changes }),
      capabilities: { has: () => isUpgraded },
      openProvider: async (settings) => new OpenIdProvider(settings, clock),
    });
  }

  async function logIn(script: Script = {}): Promise<HeldSession> {
    provider.script = script;
    const { url, attempt } = await realm.start(CALLBACK, false);
    return (await realm.finish(attempt, provider.visit(url))).session;
  }

  function renewAfter(
    delay: number,
    { credentials }: HeldSession,
    script: Script = {},
  ): Promise<HeldSession> {
    minutes += delay;
    provider.script = script;
    return realm.renew(credentials);
  }

  before(async () => {
    provider = await ScriptedProvider.listen();
  });
  after(() => provider[Symbol.asyncDispose]());
  beforeEach(() => configure());

  it('begins with the scopes that this client may use, and without offline tokens of Keycloak', async () => {
    const scopeWith = async (script: Script): Promise<string | null> => {
      provider.script = script;
      return new URL((await realm.start(CALLBACK, false)).url).searchParams.get('scope');
    };
    assert.equal(await scopeWith(KEYCLOAK), 'openid email groups');
    assert.equal(await scopeWith({ ...KEYCLOAK, foreignScopes: ['groups'] }), 'openid email');
    configure({ scopes: ['groups'] });
    await assert.rejects(
      logIn({ foreignScopes: ['groups'] }),
      /invalid_scope.* the setting scopes/,
    );
  });

  it('begins and is renewed for a client that must send its secret in the header', async () => {
    const script = { authorization: `Basic ${btoa('tonearm:a-secret_1.0')}` };
    const session = await logIn(script);
    configure();
    assert.equal((await renewAfter(10, session, script)).expiresInSeconds, 3000);
    configure({ clientSecret: 'wrong' });
    await assert.rejects(logIn(script), { code: 'SSO_UNAVAILABLE', message: /clientSecret/ });
  });

  it('is extended with a key that the provider has just begun to use', async () => {
    const session = await logIn();
    provider.replaceKey();
    assert.equal((await renewAfter(10, session)).expiresInSeconds, 3000);
  });

  it('is extended without an ID token if UserInfo has the groups, and without UserInfo if the token has them', async () => {
    const userInfo = { groups: ['platform'] };
    const first = await renewAfter(10, await logIn(), { idToken: null, userInfo });
    const second = await renewAfter(10, first, {
      idToken: userInfo,
      replies: { '/me': [503, {}] },
    });
    assert.deepEqual([first.expiresInSeconds, second.expiresInSeconds], [3000, 3000]);
  });

  it("is renewed before a provider's short idle limit", async () => {
    const session = await logIn({ tokens: { refresh_expires_in: 240 } });
    assert.equal(session.renewInSeconds, 120);
    const renewed = await renewAfter(2, session, { tokens: { refresh_expires_in: 0 } });
    assert.deepEqual([renewed.expiresInSeconds, renewed.renewInSeconds], [3000, 600]);
  });

  const inconclusive: readonly (readonly [string, Script, RegExp])[] = [
    ['no ID token', { idToken: null, userInfo: EMAIL }, /groupsClaim/],
    ['a bare ID token', { idToken: {} }, /groupsClaim/],
    ['too many groups', { idToken: { ...EMAIL, _claim_names: { groups: 'a' } } }, /too many/],
    ['unreadable groups', { idToken: { ...EMAIL, groups: [{ id: 1 }] } }, /groupsClaim/],
    ['a UserInfo that rejects it', { idToken: null, replies: { '/me': [401, {}] } }, /UserInfo/],
    ['keys that cannot be read', { replies: { '/keys': [503, {}] } }, /status 503/],
    ['an unknown key', { replies: { '/keys': [200, { keys: [] }] } }, /no applicable keys/],
    ['a wrong clock', { idToken: { exp: 1 } }, /clocks/],
    ['another subject', { idToken: { sub: 'eve', groups: ['platform'] } }, /another person/],
    ['an offline token', { tokens: { scope: 'openid offline_access' } }, /the setting scopes/],
  ];
  for (const [what, script, reason] of inconclusive) {
    it(`is neither extended nor ended by a renewal with ${what}`, async () => {
      const kept = await renewAfter(10, await logIn(KEYCLOAK), script);
      assert.equal(kept.expiresInSeconds, 2400);
      assert.match(kept.warning ?? '', reason);
      let { credentials } = kept;
      await assert.rejects(renewAfter(40, kept, script), (error: Record<string, unknown>) => {
        ({ credentials } = error['details'] as HeldSession);
        return error['code'] === 'SSO_UNAVAILABLE';
      });
      assert.equal(await realm.identify(credentials.ticket), undefined);
      assert.equal((await renewAfter(1, { ...kept, credentials })).expiresInSeconds, 3000);
    });
  }

  it('keeps an offline token that the settings ask for', async () => {
    configure({ scopes: ['offline_access'] });
    const script = { tokens: { scope: 'openid offline_access' } };
    assert.equal((await renewAfter(10, await logIn(KEYCLOAK), script)).expiresInSeconds, 3000);
  });

  it('is ended by a refusal, and by no other error', async () => {
    const session = await logIn();
    for (const [status, error, description, code] of [
      [400, 'invalid_grant', 'Token is not active', 'LOGIN_FAILED'],
      [400, 'invalid_request', 'Refresh token expired.', 'LOGIN_FAILED'],
      [400, 'invalid_request', 'Missing parameter', 'SSO_UNAVAILABLE'],
      [400, 'invalid_scope', '', 'SSO_UNAVAILABLE'],
      [400, 'unsupported_grant_type', '', 'SSO_UNAVAILABLE'],
      [404, 'Realm does not exist', '', 'SSO_UNAVAILABLE'],
      [429, 'access_denied', 'Rate limit', 'SSO_UNAVAILABLE'],
      [200, '', '', 'SSO_UNAVAILABLE'],
    ] as const) {
      const replies = { '/token': [status, { error, error_description: description }] } as const;
      await assert.rejects(renewAfter(10, session, { replies }), { code }, `${status} ${error}`);
    }
  });

  it('ends when the claim is missing where it used to be, as Keycloak shows the loss of the last group', async () => {
    const lost = { code: 'FORBIDDEN' };
    await assert.rejects(renewAfter(10, await logIn(), { idToken: EMAIL }), lost);
    const session = await logIn({ idToken: {}, userInfo: { groups: ['platform'] } });
    await assert.rejects(renewAfter(10, session, { idToken: null }), lost);
  });

  it('is not compressed while an instance could not open it', async () => {
    configure({}, false);
    const { renewal = '' } = (await logIn({ refreshTokenLength: 3000 })).credentials;
    assert.ok(renewal.length > 4000, `It has ${renewal.length} characters.`);
  });
});

describe('the clients of single sign-on', () => {
  let provider: ScriptedProvider;
  let one: OneInstance;

  const send = (method: string, step: string, body: object, headers = {}): Promise<Response> =>
    fetch(`${one.url}/admin/_tonearm/sso/${step}`, {
      ...{ method, body: JSON.stringify(body) },
      headers: { ...headers, 'content-type': 'application/json' },
    });
  const cookiesOf = ({ headers }: Response): Record<string, string> => ({
    cookie: headers
      .getSetCookie()
      .map((text) => text.split(';')[0])
      .join('; '),
  });

  async function configure(ticketSeconds: number): Promise<void> {
    const settings = { ...SETTINGS, issuer: provider.issuer, ticketSeconds };
    assert.equal((await send('PUT', 'settings', settings, asAdmin(COOKIE))).status, 200);
  }

  async function logIn(useCookies: boolean, script: Script = {}): Promise<Response> {
    provider.script = script;
    const started = await send('POST', 'start', { redirectUri: CALLBACK, useCookies });
    const { url, attempt } = (await started.json()) as { url: string; attempt: string };
    const response = await send('POST', 'finish', { attempt, query: provider.visit(url) });
    assert.equal(response.status, 200);
    return response;
  }

  async function isAdmitted(headers: Record<string, string>): Promise<boolean> {
    const response = await fetch(`${one.url}/admin/status`, { headers });
    await response.arrayBuffer();
    return response.ok;
  }

  async function expire(headers: Record<string, string>): Promise<void> {
    await configure(1);
    await waitUntil('the ticket expires', async () => !(await isAdmitted(headers)));
  }

  before(async () => {
    provider = await ScriptedProvider.listen();
    one = await OneInstance.start({ roles: [] }, []);
  });
  after(() => Promise.all([provider[Symbol.asyncDispose](), one[Symbol.asyncDispose]()]));
  beforeEach(() => configure(3000));

  it("get cookies that fit into nginx's 4096 bytes of headers, and can renew them", async () => {
    const groups = [...Array.from({ length: 150 }, (_, at) => `team-${at}`), 'platform'];
    for (const refreshTokenLength of [40, 900, 1500, 2200, 2700, 3000]) {
      const response = await logIn(true, { idToken: { ...EMAIL, groups }, refreshTokenLength });
      const lines = [...response.headers].map(([name, value]) => `${name}: ${value}\r\n`);
      const { length } = `HTTP/1.1 200 OK\r\n${lines.join('')}\r\n`;
      assert.ok(length <= 4096, `A token of ${refreshTokenLength} makes ${length} bytes.`);
      assert.ok(await isAdmitted(cookiesOf(response)));
      const renewed = await send('POST', 'renew', {}, cookiesOf(response));
      assert.notEqual(ssoSessionSchema.parse(await renewed.json()).renewInSeconds, null);
    }
  });

  it('keep in cookies the refresh token of a renewal that failed after the ticket had expired', async () => {
    const cookies = cookiesOf(await logIn(true));
    await expire(cookies);
    provider.script = { idToken: null };
    const failed = await send('POST', 'renew', {}, cookies);
    assert.equal(failed.status, 503);
    assert.deepEqual(Object.keys((await failed.json()) as object), ['code', 'message', 'effect']);
    provider.script = {};
    assert.equal((await send('POST', 'renew', {}, cookiesOf(failed))).status, 200);
  });

  it("keep that refresh token in a command's session file", async (context) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'sso-'));
    context.after(() => rmSync(folder, { recursive: true }));
    const file = Object.assign(SessionFile.ofUrl(one.url), { path: path.join(folder, 'a.json') });
    const saved = toSaved(ssoSessionSchema.parse(await (await logIn(false)).json()), '');
    file.write({ ...saved, renewMs: 0, expiresMs: 0 });
    await expire({ authorization: `Bearer tonearm_sso.${saved.credentials.ticket}` });
    const ticket = async (): Promise<string | undefined> =>
      withSession({ url: one.url, authorization: '' }, file, true).session?.ticket();
    provider.script = { idToken: null };
    await assert.rejects(ticket(), /groupsClaim/);
    provider.script = {};
    assert.equal(await ticket(), file.read()?.credentials.ticket);
  });
});
