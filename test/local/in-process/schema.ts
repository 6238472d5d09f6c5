import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import { COOKIE, OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import { type CommandAnswer, runTonearm } from '../../support/clients/tonearm-command.ts';
import { waitUntil } from '../../support/wait-until.ts';

const root = path.resolve(import.meta.dirname, '../../..');

/** The example schema from the documentation. */
const CUSTOMER = /```yaml\n([^`]+)```/.exec(
  readFileSync(path.join(root, 'docs/reference/schema.md'), 'utf8'),
)?.[1] as string;

async function call(port: number, name: string, args: readonly Value[]): Promise<unknown> {
  const client = await IprotoClient.connect(port, { user: 'admin', password: COOKIE });
  try {
    return await new Promise((resolve, reject) => {
      const body = [
        [key.FUNCTION_NAME, name],
        [key.TUPLE, args],
      ] as const;
      client.send(requestType.CALL, body, (reply) => {
        if (reply.error === 0) resolve(reply.data());
        else reject(new Error(reply.message));
      });
    });
  } finally {
    client.close();
  }
}

function leads(one: OneInstance): Promise<true> {
  return waitUntil('it leads', async () => {
    return (await one.status()).replicaSet?.writable === true ? true : undefined;
  });
}

describe('tonearm schema', () => {
  it('prints an example, checks a file, applies it, and prints the applied schema', async () => {
    await using one = await OneInstance.start([], []);
    await leads(one);
    const tonearm = (...args: readonly string[]): Promise<CommandAnswer> =>
      runTonearm({ httpPort: Number(new URL(one.url).port) }, ['schema', ...args]);
    assert.match((await tonearm('get')).output, /^# The spaces of this cluster\. For example:\n/);
    await using folder = await mkdtempDisposable(path.join(tmpdir(), 'tonearm-schema-'));
    const file = path.join(folder.path, 'schema.yml');
    writeFileSync(file, CUSTOMER);
    const said = 'The schema is valid. Would be created: space customer.\n';
    assert.deepEqual(await tonearm('check', file), { exitCode: 0, output: said, problems: '' });
    const applied = 'The schema is applied. Created: space customer.\n';
    assert.equal((await tonearm('apply', file)).output, applied);
    assert.equal((await tonearm('get')).output, CUSTOMER);
    writeFileSync(file, CUSTOMER.replace('sharding_key: [customer_id]', 'sharding_key: [id]'));
    assert.deepEqual(await tonearm('check', file), {
      exitCode: 1,
      output: '',
      problems:
        'tonearm: spaces.customer.sharding_key[0]: there is no field "id" in the format. (REQUEST_INVALID)\n',
    });
  });
});

const TAGGED = `
spaces:
  post:
    format: [{ name: id, type: unsigned }, { name: tags, type: array }]
    indexes:
      - { name: id, parts: [id] }
      - { name: tag, unique: false, parts: [{ path: 'tags[*]', type: string }] }
`;

describe('the schema of a cluster', () => {
  it('has a multikey index that connectors see, also after a restart', async () => {
    await using one = await OneInstance.start([], []);
    await leads(one);
    assert.equal((await one.send('PUT', '/admin/schema', TAGGED, 'text/plain')).status, 200);
    const client = await IprotoClient.connect(one.port, { user: 'admin', password: COOKIE });
    const insert = (...row: Value[]): Promise<unknown> =>
      client.request(requestType.INSERT, [
        [key.SPACE_NAME, 'post'],
        [key.TUPLE, row],
      ]);
    await insert(1, ['c', 'a', 'c']);
    await insert(2, []);
    await insert(3, ['b', 'a']);
    await assert.rejects(insert(4, [4]), /error 23: .*"tags\[\*\]" must be string/);
    client.close();
    await one.stop();
    await one.run();
    await leads(one);
    const [rows] = (await call(one.port, 'box.space.post.index.tag:select', [])) as [Value[][]];
    assert.deepEqual(
      rows.map(([id]) => id),
      [1, 3, 3, 1],
    );
    const [indexes] = (await call(one.port, 'box.space._vindex:select', [])) as [Value[][]];
    assert.deepEqual(indexes.find(([, , name]) => name === 'tag')?.[5], [
      { field: 1, type: 'string', is_nullable: false, path: '[*]' },
    ]);
  });

  it('is set, survives a restart, and is read by clients of the ddl module', async () => {
    await using one = await OneInstance.start([], []);
    await leads(one);
    const preview = await one.send('POST', '/admin/schema/check', CUSTOMER, 'application/yaml');
    assert.deepEqual(preview.body, { spaces: ['customer'], sequences: [] });
    assert.equal((await one.send('PUT', '/admin/schema', CUSTOMER, 'text/plain')).status, 200);
    assert.deepEqual((await one.patch({ other: 1 })).status, 200);

    const [schema] = (await call(one.port, 'ddl.get_schema', [])) as [{ spaces: object }];
    assert.deepEqual(Object.keys(schema.spaces), ['customer']);
    assert.deepEqual(await call(one.port, 'ddl.set_schema', [schema as never]), [true]);
    assert.deepEqual(await call(one.port, 'ddl.bucket_id', ['customer', 1]), [27]);
    const keyless = await call(one.port, 'ddl.bucket_id', ['customer', null]);
    assert.deepEqual(keyless, [
      null,
      'The sharding key of "customer" has the values of customer_id.',
    ]);
    const wrong = CUSTOMER.replace('fullname, type: string', 'fullname, type: number');
    const [nothing, reason] = (await call(one.port, 'ddl.check_schema', [wrong])) as unknown[];
    assert.equal(nothing, null);
    assert.match(
      String(reason),
      /^spaces\.customer\.format\[2\]\.type is "string" in the database.* \(on instance\)/,
    );

    const refused = await one.send('PUT', '/admin/schema', wrong, 'text/plain');
    assert.equal(refused.status, 400);
    assert.match(JSON.stringify(refused.body), /spaces\.customer\.format\[2\]\.type/);

    await one.stop();
    await one.run();
    await leads(one);
    assert.deepEqual(await call(one.port, 'ddl.get_schema', []), [schema]);
  });
});
