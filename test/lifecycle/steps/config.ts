/**
 * Steps that change the config through the admin API. The ledger records each change like a row write, so a restore
 * must contain the changes made before its target time.
 */
import assert from 'node:assert/strict';
import { isOneOf } from '../../support/wait-until.ts';
import { CONFIG_BUSY, FAILING_OVER, ROUTER_DOWN } from '../expected-errors.ts';
import { CLIENT_TIMEOUT_MS, messageOf } from '../patience.ts';
import { onlyIf, type Step } from '../step.ts';
import { CONFIG_KEY, NOTE_SECTION } from '../workload.ts';
import type { World } from '../world.ts';

/** A change can meet an outage of etcd, another change, or an instance that is restarting. */
const INTERRUPTED = [
  /\b(PROVIDER_UNAVAILABLE|STATE_FORBIDS)\b/,
  CONFIG_BUSY,
  FAILING_OVER,
  ...ROUTER_DOWN,
];

/** Adds a section to the cluster config. */
export const config: Step = {
  name: 'config',
  weight: 6,
  choices: () => [''],
  async run(world) {
    const section = `${NOTE_SECTION}${world.shape.steps}`;
    const value = world.workload.nextValue();
    await change(world, section, value, () =>
      world.cluster.admin('PATCH', '/admin/config', { sections: { [section]: { value } } }),
    );
  },
};

/** Requests config changes that are invalid or that only the operator may make. Each must fail and change nothing. */
export const refuse: Step = {
  name: 'refuse',
  weight: 2,
  choices: ({ isEtcdDown, isBusy }) => onlyIf(!isEtcdDown && !isBusy, ['']),
  async run({ cluster, workload }) {
    const files = [{ path: 'setting.yml', content: 'value: by hand' }];
    for (const [code, method, url, body] of [
      ['OPERATOR_OWNED', 'PATCH', '/admin/failover', { failover_timeout: 99 }],
      ['OPERATOR_OWNED', 'PATCH', '/admin/config', { sections: { setting: null } }],
      ['OPERATOR_OWNED', 'POST', '/admin/config/files', { files }],
      ['CONFIG_INVALID', 'PATCH', '/admin/config', { sections: { auth: { enabled: 'no' } } }],
    ] as const) {
      const response = await cluster.adminResponse(method, url, body);
      assert.equal((response.body as { code?: string }).code, code, JSON.stringify(response.body));
    }
    const { auth, setting } = await workload.sections();
    assert.equal(auth, undefined);
    assert.equal(typeof (setting as { value: unknown }).value, 'number');
  },
};

/** Adds a space to the schema, and writes to it. */
export const schema: Step = {
  name: 'schema',
  weight: 4,
  choices: ({ isEtcdDown, isBusy }) => onlyIf(!isEtcdDown && !isBusy, ['memtx', 'vinyl']),
  async run(world, engine) {
    const { cluster, workload, shape } = world;
    const name = `added_${shape.steps}`;
    const space = {
      engine,
      sharding_key: ['id'],
      format: ['id', 'bucket_id', 'value'].map((field) => ({ name: field, type: 'unsigned' })),
      indexes: [
        { name: 'primary', parts: ['id'] },
        { name: 'bucket_id', parts: ['bucket_id'], unique: false },
      ],
    };
    const spaces = { ...(await workload.schemaSpaces()), [name]: space };
    await change(world, `schema/${name}`, 1, () =>
      cluster.admin('PUT', '/admin/schema', { spaces }),
    );
    const [error] = await workload.writeMany(20, CLIENT_TIMEOUT_MS, name);
    assert.ok(error === undefined, `A write to the new space failed: ${messageOf(error)}`);
  },
};

/**
 * Makes a config change, and records it in the ledger (the test's record of its writes). The request may fail only
 * during an etcd outage or while the previous step's work is in progress. Its outcome then counts as unknown.
 */
async function change(
  { workload: { ledger }, shape, wasBusy, tell }: World,
  key: string,
  value: number,
  request: () => Promise<unknown>,
): Promise<void> {
  const write = ledger.send(`${CONFIG_KEY}${key}`, value, Date.now());
  try {
    await request();
    ledger.acknowledge(write, Date.now());
  } catch (error) {
    if ((!shape.isEtcdDown && !wasBusy) || !isOneOf(INTERRUPTED, error)) throw error;
    tell(`The change failed: ${messageOf(error)}`);
  }
}
