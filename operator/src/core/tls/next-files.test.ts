import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Credential, TlsFiles } from './facts.ts';
import { nextFiles } from './next-files.ts';

const pem = (text: string): string =>
  `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----\n`;

function filesFrom(issuer: string, notAfterMs: number): TlsFiles {
  const instance: Credential = { ca: pem(issuer), cert: issuer, key: issuer, issuer, notAfterMs };
  return { mode: 'require', instance } as TlsFiles;
}

it('a certificate of another CA waits until all pods trust it, unless the present one has expired', () => {
  const [present, wanted] = [filesFrom('old', 1000), filesFrom('new', 9000)];
  const certAt = (nowMs: number) => nextFiles(present, wanted, false, nowMs).instance?.cert;
  assert.deepEqual([certAt(999), certAt(1001)], ['old', 'new']);
});
