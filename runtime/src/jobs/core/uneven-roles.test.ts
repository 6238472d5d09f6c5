import assert from 'node:assert/strict';
import { it } from 'node:test';
import { externalJob } from '../../roles/api/define-job.ts';
import { describeMissingRoles } from './uneven-roles.ts';

it('reports a role with jobs only where the rest of the vshard group runs it', () => {
  const roles = [{ name: 'mail', jobs: [externalJob({ name: 'send' })] }, { name: 'plain' }];
  const messages = describeMissingRoles(roles, [], ['mail', 'plain']);
  assert.equal(messages.length, 1);
  assert.match(messages[0] ?? '', /^Role "mail"/);
  assert.deepEqual(describeMissingRoles(roles, ['mail'], ['mail']), []);
  assert.deepEqual(describeMissingRoles(roles, [], []), []);
});
