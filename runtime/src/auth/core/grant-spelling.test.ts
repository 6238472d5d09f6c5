import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type Callables, correctionOf, executeGrantsOf } from './grant-spelling.ts';

const shop: Callables = {
  roles: new Map([
    ['app.roles.shop', ['account', 'pay']],
    ['app.roles.crud', ['get']],
    ['app.roles.idle', []],
  ]),
  jobs: ['mail.send'],
  streams: ['feed'],
};

it('accepts the grants that exist, built-in ones, and those that may come later', () => {
  const builtIn = ['*', 'crud.*', 'crud.get', 'ddl.set_schema', 'queue.tube.a/b:put'];
  const later = ['app.roles.shop.refund', 'app.roles.idle.*', 'app.roles.bank.*', 'bank.pay'];
  const work = ['tonearm.jobs.ship.work', 'tonearm.jobs.ship.*', 'tonearm.stream.other'];
  const known = executeGrantsOf(shop);
  assert.ok(known.includes('tonearm.jobs.mail.send.enqueue'));
  for (const grant of [...known, ...builtIn, ...later, ...work])
    assert.equal(correctionOf(grant, shop), undefined, grant);
});

it('names the right spelling of a grant that can never match', () => {
  const corrections = {
    'app.roles.shop/account': /^write "app.roles.shop.account"$/,
    'app.roles.shop/refund': /^write "app.roles.shop.refund"$/,
    'roles.shop/pay': /^write "app.roles.shop.pay"$/,
    'shop.pay': /^write "app.roles.shop.pay"$/,
    'shop.*': /^write "app.roles.shop.\*"$/,
    'app.roles.shop': /^write "app.roles.shop.\*"$/,
    'app.*': /^write "app.roles.shop.\*" or "app.roles.crud.\*"$/,
    'app.roles.shop.pay app.roles.shop.account': /grant of its own/,
    'tonearm.*': /^write "tonearm.jobs.\*" or/,
    'tonearm.jobs.mail.send': /^write "tonearm.jobs.mail.send.\*"$/,
    'tonearm.jobs.work': /NAME\.VERB/,
    'tonearm.jobs.mail.send.enque': /did you mean "tonearm.jobs.mail.send.enqueue"/,
    'tonearm.stream.feed.*': /^write "tonearm.stream.NAME"/,
  };
  for (const [grant, expected] of Object.entries(corrections))
    assert.match(correctionOf(grant, shop) ?? `${grant} was accepted`, expected);
});
