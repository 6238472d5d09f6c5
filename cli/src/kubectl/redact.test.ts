import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Redactor, secretNamesIn } from './redact.ts';

const cluster = {
  metadata: {
    name: 'shop',
    annotations: {
      'kubectl.kubernetes.io/last-applied-configuration': '{"a":"leak-1"}',
      'tonearm.dev/paused': 'true',
    },
  },
  spec: {
    env: [
      { name: 'ANYTHING', value: 'leak-2' },
      { name: 'MAIL_TOKEN', value: 'leak-3' },
      { name: 'TONEARM_HTTP_PORT', value: '8081' },
      { name: 'DB', valueFrom: { secretKeyRef: { name: 'database', key: 'url' } } },
    ],
    config: { mail: { sender: 'leak-4', nested: [{ pin: 'leak-5' }] } },
    configFrom: [{ secretName: 'sections' }],
    failover: { stateboard: { password: 'leak-6', uri: 'http://user:leak-7@board:4401' } },
    podTemplate: { spec: { containers: [{ name: 'sidecar', args: ['--pin', 'leak-8'] }] } },
  },
};

describe('Redactor', () => {
  it('masks whatever users can write into an object, and keeps its shape', () => {
    const redactor = new Redactor();
    const text = redactor.text(JSON.stringify(redactor.object(cluster), undefined, 2));
    assert.doesNotMatch(text, /leak/);
    for (const kept of ['ANYTHING', '8081', 'database', 'sender', 'board:4401', '"true"'])
      assert.ok(text.includes(kept), kept);
    assert.deepEqual(Object.keys(JSON.parse(text) as object), ['metadata', 'spec']);
  });

  it('masks known values in a log, however they are encoded', () => {
    const redactor = new Redactor();
    redactor.object(cluster);
    redactor.addSecret('cookie', 'first-cookie\nsecond-cookie\n');
    redactor.addSecret('mail.yml', 'smtp:\n  pin: a"b c/d+e\n');
    const forms = [
      'leak-3',
      'second-cookie',
      btoa('first-cookie'),
      'a\\"b c/d+e',
      encodeURIComponent('a"b c/d+e'),
    ];
    assert.equal(redactor.text(forms.join('|')), forms.map(() => '[redacted]').join('|'));
  });

  it('masks what looks like a credential, and leaves ordinary lines alone', () => {
    const redactor = new Redactor();
    const lines = [
      '{"apiKey":"leak a"}',
      'GET /?token=leak&a=1',
      'Bearer leak-leak',
      '{"msg":"{\\"password\\":\\"leak\\"}"}',
    ];
    for (const line of lines) assert.doesNotMatch(redactor.text(line), /leak/);
    const ordinary = '{"level":"info","msg":"the cookie file has changed"}';
    assert.equal(redactor.text(ordinary), ordinary);
  });

  it('finds the Secrets that an object refers to', () => {
    assert.deepEqual(secretNamesIn(cluster), ['database', 'sections']);
  });
});
