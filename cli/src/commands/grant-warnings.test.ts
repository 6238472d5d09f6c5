import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { GrantLists, UserRole } from '@tonearm/runtime/internal/contract';
import { findMisspeltGrant, findUnheldGrant, grantWarnings, type Known } from './grant-warnings.ts';

const shop: Known = {
  spaces: ['order'],
  functions: [
    { name: 'app.shop/refund', kind: 'mutation' },
    { name: 'app.shop/account', kind: 'query' },
  ],
  executeGrants: ['app.shop.*', 'app.shop.refund', 'app.shop.account', 'tonearm.stream.feed'],
};

function warningsOf(role: UserRole, given: Partial<GrantLists>, known = shop): string {
  const grants = { read: [], write: [], execute: [], ...given };
  return grantWarnings({ role, grants }, known).join('\n');
}

it('accepts grants that have an effect', () => {
  const execute = ['app.shop.account', 'app.shop.*', '*', 'tonearm.stream.feed'];
  assert.equal(warningsOf('viewer', { read: ['order', '*', '_job'], execute }), '');
  assert.equal(warningsOf('editor', { write: ['order'], execute: ['app.shop.refund'] }), '');
});

it('names a space that may come later once, unless the spaces are unknown', () => {
  const later = { read: ['invoice'], write: ['invoice'] };
  assert.equal(findMisspeltGrant(later, shop), undefined);
  assert.match(warningsOf('editor', later), /^the cluster has no space "invoice"[^\n]*$/);
  assert.equal(warningsOf('editor', later, {}), '');
});

it('names a function that may come later, unless the functions are unknown', () => {
  const later = { execute: ['app.shop.pay', 'ddl.*'] };
  assert.match(warningsOf('editor', later), /^no function matches "app\.shop\.pay"[^\n]*$/);
  assert.equal(warningsOf('editor', later, {}), '');
});

it('rejects a misspelt space', () => {
  assert.match(findMisspeltGrant({ write: ['orders'] }, shop)!, /^--write: .*mean "order"/);
  assert.equal(
    findMisspeltGrant({ read: ['order', '*'], execute: ['app.shop.*'] }, shop),
    undefined,
  );
});

it('rejects a revocation that would take nothing away', () => {
  const held = { read: ['*'], write: ['order'], execute: [] };
  assert.equal(findUnheldGrant({ read: ['*'], write: ['order'] }, held), undefined);
  assert.match(findUnheldGrant({ read: ['order'] }, held)!, /no grant "order".* are: \*\.$/);
  assert.match(findUnheldGrant({ write: ['ordre'] }, held)!, /^--write: .* are: order\.$/);
});

it('says that a viewer can neither write nor run a mutation', () => {
  assert.match(warningsOf('viewer', { write: ['order'] }), /viewer cannot write/);
  assert.match(warningsOf('viewer', { execute: ['app.shop.refund'] }), /cannot run a mutation/);
});
