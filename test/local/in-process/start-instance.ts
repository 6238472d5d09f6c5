/** Uses `startInstance` as an application does to test its roles. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { defineRole } from '@tonearm/runtime/role';
import { startInstance } from '@tonearm/runtime/testing';
import { z } from 'zod';

it('starts roles with their config, and lets a test reach them', async () => {
  let word = '';
  const greeter = defineRole({
    name: 'greeter',
    dependencies: ['vshard-router'],
    config: z.strictObject({ word: z.string() }),
    init: ({ http }) => http.register(async (app) => void app.get('/greet', async () => [word])),
    applyConfig: (_context, config) => void (word = config.word),
    rpc: { greet: (_context, name: string) => `${word}, ${name}` },
  });
  await using instance = await startInstance({
    roles: [greeter],
    sections: { greeter: { word: 'Hello' } },
  });
  assert.deepEqual(await (await fetch(`${instance.url}/greet`)).json(), ['Hello']);
  assert.equal((await instance.patch({ greeter: { word: 'Bye' } })).status, 200);
  await using client = await connect(instance);
  assert.equal(await client.call('greeter.greet', ['Jane']), 'Bye, Jane');
  assert.equal((await instance.patch({ greeter: {} })).status, 400);
});
