import assert from 'node:assert/strict';
import { it } from 'node:test';
import { OPTION_NAMES, optionMeantBy } from './misspelt-option.ts';

it('names the option that a misspelling stands for', () => {
  assert.equal(optionMeantBy('ack_poling'), 'ack_polling');
  assert.equal(optionMeantBy('HTTP-PROT'), 'http_port');
  assert.equal(optionMeantBy('walMode'), 'wal_mode');
});

it("takes neither an option nor an application's own name for a misspelling", () => {
  for (const name of [...OPTION_NAMES, 'HTTP-PORT', 'payment_url', 'cfgs'])
    assert.equal(optionMeantBy(name), undefined, name);
});
