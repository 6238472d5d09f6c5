import assert from 'node:assert/strict';
import { it } from 'node:test';
import { OneInstance } from '../../testing/one-instance.ts';
import { nodePlatform } from '../adapters/node-platform.ts';

for (const [options, pollers] of [
  [{}, 1],
  [{ ack_polling: false }, 0],
] as const)
  it(`an instance with the options ${JSON.stringify(options)} creates ${pollers} event pollers`, async (t) => {
    const { mock } = t.mock.method(nodePlatform as Required<typeof nodePlatform>, 'createPoller');
    await using one = await OneInstance.start([], [], options);
    await one.stop();
    assert.equal(mock.callCount(), pollers);
  });
