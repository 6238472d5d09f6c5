import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ORIGINS_SECTION, type Sections } from '../../contract/cluster-config.ts';
import { BACKUP_CREDENTIALS_SECTION } from '../../contract/recovery/backup.ts';
import { requireRightToChange } from './config-rights.ts';
import type { Identity } from './identity.ts';

const editor: Identity = { name: 'erin', role: 'editor', via: 'password' };
const admin: Identity = { ...editor, role: 'admin' };
const forbidden = { code: 'FORBIDDEN', message: /includes the secret file/ };

const stored: Sections = {
  [ORIGINS_SECTION]: { smtp: 'Secret mail', 'key.pem': 'Secret mail' },
  [BACKUP_CREDENTIALS_SECTION]: { access_key_id: 'id', secret_access_key: 'key' },
  smtp: { password: 'hunter2' },
  'key.pem': 'private',
  'welcome.txt': 'Hello',
  mail: { host: 'mail.example.com', key: { __file: 'key.pem' } },
};

function labelled(sections: Sections, path: string): Sections {
  return { ...sections, metrics: { 'global-labels': { leak: { __file: path } } } };
}

test('only an admin may include a secret in another section', () => {
  for (const path of ['smtp.yml', 'key.pem', `${BACKUP_CREDENTIALS_SECTION}.yml`]) {
    assert.throws(() => requireRightToChange(editor, stored, labelled(stored, path)), forbidden);
    assert.doesNotThrow(() => requireRightToChange(admin, stored, labelled(stored, path)));
  }
});

test('an editor may not include the backup credentials before they exist', () => {
  const after = labelled({}, `${BACKUP_CREDENTIALS_SECTION}.yml`);
  assert.throws(() => requireRightToChange(editor, {}, after), forbidden);
});

test('an editor may not include a file that a Secret could provide later', () => {
  assert.throws(() => requireRightToChange(editor, stored, labelled(stored, 'later.yml')), {
    code: 'FORBIDDEN',
    message: /includes the missing file "later.yml"/,
  });
});

test('an editor may not edit a section that includes a secret', () => {
  const after = { ...stored, mail: { host: 'other.example.com', key: { __file: 'key.pem' } } };
  assert.throws(() => requireRightToChange(editor, stored, after), forbidden);
});

test('an editor may include other files while an unchanged section includes a secret', () => {
  assert.doesNotThrow(() => requireRightToChange(editor, stored, labelled(stored, 'welcome.txt')));
});
