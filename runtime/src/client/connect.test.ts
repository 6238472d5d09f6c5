import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from './connect.ts';

it('connect warns of an option that is misspelled, and of no other', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => undefined);
  const options = { addresses: [], ssl: true, timeout: 5, url: '', username: 'a', user: 'a' };
  await assert.rejects(connect(options), { code: 'REQUEST_INVALID', field: 'addresses' });
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [
      'connect() ignores the option "ssl"; did you mean "tls"?',
      'connect() ignores the option "timeout"; did you mean "timeoutMs"?',
    ],
  );
});
