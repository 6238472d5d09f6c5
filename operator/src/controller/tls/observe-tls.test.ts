/**
 * Tests `TlsObserver` and the rule `reconcileCertificates` together, with real certificates. The simulated pods load each change of
 * the TLS Secret immediately.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { TlsBundle } from '@tonearm/runtime/internal/contract';
import { X509Certificates } from '../../adapters/x509-certificates.ts';
import type { Secret } from '../../api/kube-object.ts';
import { withMemory } from '../../core/diff/needs-apply.ts';
import { clusterLabels } from '../../core/resources/labels.ts';
import type { ClusterSnapshot } from '../../core/snapshot.ts';
import type { TlsFiles } from '../../core/tls/facts.ts';
import { splitCertificates } from '../../core/tls/files.ts';
import { reconcileCertificates } from '../../core/tls/keep-tls.ts';
import type { Intent, Verdict } from '../../core/verdict.ts';
import { buildCluster, CLUSTER_UID } from '../../testing/cluster-objects.ts';
import { createCaChain } from '../../testing/intermediate-ca.ts';
import { MemoryKube } from '../../testing/memory-kube.ts';
import { ModelWorld } from '../../testing/model-world.ts';
import { tell } from '../../testing/snapshots.ts';
import { encodeBase64 } from '../secret-data.ts';
import { TlsObserver } from './observe-tls.ts';

const DAY_MS = 86_400_000;
const PEER = 'employees.data.svc';

class World {
  nowMs = Date.parse('2026-01-01');
  readonly certificates = new X509Certificates({ wallMs: () => this.nowMs });
  readonly requested: Intent[] = [];
  /** Every version of the Secret's content so far. */
  readonly history: TlsFiles[] = [];
  spec: Record<string, unknown>;
  isRunning = false;
  defaultTls = false;
  claims: ClusterSnapshot['claims'] = [];
  /** The instances that `TlsObserver` sees. The rule sees none, so that it does not wait for them. */
  instances: ClusterSnapshot['instances'] = [];
  readonly #kube = new MemoryKube();
  readonly #observer = new TlsObserver(this.#kube, this.certificates);

  constructor(spec: Record<string, unknown>) {
    this.spec = { failover: { mode: 'Eventual' }, ...spec };
  }

  get files(): TlsFiles {
    return this.history.at(-1) ?? assert.fail('there is no Secret');
  }

  put(name: string, files: Readonly<Record<string, string>>): void {
    const data = Object.entries(files).map(([key, text]) => [key, encodeBase64(text)] as const);
    const secret: Secret = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name },
      data: Object.fromEntries(data),
    };
    this.#kube.put(secret);
  }

  give(name: string, { ca, cert, key }: TlsBundle): void {
    this.put(name, { 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key });
  }

  async issue(...names: readonly string[]): Promise<TlsBundle> {
    const ca = await this.certificates.createCa('given');
    return { ca: ca.cert, ...(await this.certificates.issue(ca, 'given', names)) };
  }

  /** Runs the rule `reconcileCertificates` and applies its actions until there are none, and returns its last result. */
  async settle(): Promise<readonly Verdict[]> {
    for (let round = 0; round < 10; round++) {
      const verdicts = reconcileCertificates(await this.#snapshot());
      const actions = verdicts.flatMap((one) => (one.kind === 'act' ? one.actions : []));
      if (actions.length === 0) return verdicts;
      for (const action of actions) {
        if (action.kind === 'write-secret') this.put(action.name, action.files);
        if (action.kind !== 'request-certificate') continue;
        this.requested.push(action.intent);
        this.#kube.put(withMemory(action.intent));
      }
    }
    return assert.fail('it does not settle');
  }

  async #snapshot(): Promise<ClusterSnapshot> {
    const blank = new ModelWorld(buildCluster(this.spec)).snapshot();
    const stored = await this.#observer.readStored(blank.cluster, CLUSTER_UID);
    if (stored !== undefined && JSON.stringify(stored) !== JSON.stringify(this.history.at(-1))) {
      this.history.push(stored);
    }
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'p' },
      spec: { containers: [] },
    };
    const snapshot = {
      ...blank,
      operator: { ...blank.operator, defaultTls: this.defaultTls },
      nowMs: this.nowMs,
      claims: this.claims,
      pods: this.isRunning ? [pod] : [],
      tls: { stored, offer: {} },
    };
    const offer = await this.#observer.offer({ ...snapshot, instances: this.instances });
    return { ...snapshot, tls: { stored, offer } };
  }
}

async function running(spec: Record<string, unknown>): Promise<World> {
  const world = new World(spec);
  await world.settle();
  world.isRunning = true;
  return world;
}

/** Asserts that a pod with any version of the TLS Secret and a pod with the next version trust each other. */
function assertNeighboursTrust({ history, certificates }: World): void {
  for (const [index, files] of history.slice(1).entries()) {
    for (const owner of ['instance', 'etcd'] as const) {
      const pair = [files[owner], history[index]?.[owner]];
      for (const [mine, theirs] of [pair, pair.toReversed()]) {
        assert.ok(mine !== undefined && theirs !== undefined);
        assert.notEqual(certificates.inspect({ ...mine, ca: theirs.ca }).credential.issuer, '');
      }
    }
  }
}

describe('the TLS Secret of a cluster', () => {
  it("starts at require under the operator's default, which an existing cluster ignores", async () => {
    for (const isRunning of [false, true]) {
      const world = Object.assign(new World({}), { defaultTls: true, isRunning });
      await world.settle();
      assert.deepEqual(
        world.history.map(({ mode }) => mode),
        isRunning ? [] : ['require'],
      );
    }
  });

  it('comes back in the mode that the PVCs record, if the Cluster and its Secrets were deleted', async () => {
    const labels = { 'tonearm.dev/replica-set': 'employees-storage-1' };
    for (const [recorded, defaultTls, first] of [
      ['require', false, 'require'],
      ['off', true, undefined],
      [undefined, true, 'accept'],
      [undefined, false, undefined],
    ] as const) {
      const annotations = recorded && { 'tonearm.dev/tls-mode': recorded };
      const metadata = { name: 'data-employees-storage-1-0', labels, annotations };
      const claims = [{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: {} }];
      const world = Object.assign(new World({}), { defaultTls, claims });
      await world.settle();
      assert.deepEqual(
        [world.history[0]?.mode, world.history.at(-1)?.mode],
        [first, first && 'require'],
      );
    }
  });

  it('starts at accept on the volumes of an earlier etcd, and waits for that etcd', async () => {
    const metadata = { name: 'data-employees-etcd-0', labels: clusterLabels('employees', 'etcd') };
    const claims = [{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: {} }];
    const failover = { stateProvider: { etcd: { managed: {} } } };
    const world = Object.assign(new World({ failover }), { defaultTls: true, claims });
    assert.match(
      tell(await world.settle()).join(),
      /^wait UpdatingTls: .* etcd member employees-etcd-0\.$/,
    );
    assert.equal(world.files.mode, 'accept');
  });

  it('moves through every mode, stays when spec.tls is removed, and goes back', async () => {
    const world = await running({});
    for (const tls of [{}, undefined, { enabled: false }]) {
      world.spec = { ...world.spec, tls };
      await world.settle();
    }
    const modes = world.history.map(({ mode }) => mode);
    assert.deepEqual(modes, ['accept', 'prefer', 'require', 'prefer', 'accept', 'off']);
  });

  it('renews certificates and the CA after two thirds of their lifetimes', async () => {
    const world = await running({ tls: {} });
    const first = world.files.instance;
    const after = async (days: number): Promise<boolean[]> => {
      world.nowMs += days * DAY_MS;
      await world.settle();
      const { cert, issuer } = world.files.instance ?? {};
      return [cert !== first?.cert, issuer !== first?.issuer];
    };
    assert.deepEqual(await after(200), [false, false]);
    assert.deepEqual(await after(50), [true, false]);
    // Small steps keep the certificates from expiring, after which they would be replaced at once.
    for (let step = 0; step < 22; step++) await after(100);
    assert.deepEqual(await after(100), [true, true]);
    assert.equal(splitCertificates(world.files.etcd?.ca ?? '').length, 1);
    assertNeighboursTrust(world);
  });

  it('moves to a given certificate in steps, also if its Secret lists both CAs', async () => {
    const world = await running({ tls: {} });
    const [first, second] = [await world.issue(PEER), await world.issue(PEER)];
    world.spec = { ...world.spec, tls: { secretName: 'own' } };
    const windows = { ...first, cert: `\uFEFF${first.cert.replaceAll('\n', '\r\n')}` };
    for (const given of [windows, { ...second, ca: first.ca + second.ca }, second]) {
      world.give('own', given);
      assert.deepEqual(await world.settle(), []);
    }
    assert.deepEqual(
      [world.files.instance?.ca, world.files.instance?.cert],
      [second.ca, second.cert],
    );
    assertNeighboursTrust(world);
  });

  it('keeps what it has, and names the fault, when a given Secret is unusable', async () => {
    const world = await running({ tls: {} });
    const [good, other] = [await world.issue(PEER), await world.issue('other.data.svc')];
    world.spec = { ...world.spec, tls: { secretName: 'own' } };
    assert.match(
      tell(await world.settle()).join(),
      /^refuse TlsSecretInvalid: Secret own .* does not exist/,
    );
    for (const [given, fault] of [
      [other, /lacks the DNS name employees.data.svc/],
      [{ ...good, key: other.key }, /does not belong/],
      [{ ...good, ca: other.ca }, /lacks the root CA/],
      [{ ...good, cert: 'text' }, /tls.crt is missing or is not a PEM/],
    ] as const) {
      world.give('own', given);
      assert.match(tell(await world.settle()).join(), fault);
    }
    assert.equal(world.history.length, 1);
  });

  it('asks cert-manager once, and starts no pod before the certificate is there', async () => {
    const world = new World({ tls: { issuerRef: { name: 'ca' } } });
    const waiting = await world.settle();
    assert.deepEqual(
      waiting.map(({ kind, reason }) => `${kind} ${reason}`),
      ['wait WaitingForCertificate', 'stop WaitingForCertificate'],
    );
    const { secretName, dnsNames } = world.requested[0]?.['spec'] as {
      secretName: string;
      dnsNames: string[];
    };
    const issued = await world.issue(...dnsNames);
    world.give(secretName, issued);
    assert.deepEqual(await world.settle(), []);
    assert.deepEqual([world.files.instance?.cert, world.requested.length], [issued.cert, 1]);
  });

  it('asks cert-manager for the declared key, and for qualified names only', async () => {
    const request = async (tls: object): Promise<unknown> => {
      const world = new World({ tls: { issuerRef: { name: 'vault' }, ...tls } });
      await world.settle();
      return world.requested[0]?.['spec'];
    };
    assert.partialDeepStrictEqual(await request({}), {
      commonName: 'employees',
      dnsNames: [PEER, 'employees', '*.employees'],
      privateKey: { algorithm: 'ECDSA' },
    });
    const privateKey = { algorithm: 'RSA', size: 4096 };
    const strict = await request({ privateKey, serviceNames: 'Qualified' });
    assert.partialDeepStrictEqual(strict, { commonName: PEER, dnsNames: [PEER], privateKey });
    for (const name of (strict as { dnsNames: string[] }).dnsNames) {
      assert.match(name, /\.data\.svc(\.cluster\.local)?$/);
    }
  });

  it('moves to a certificate from an intermediate CA', async () => {
    const world = await running({ tls: {} });
    const { root, intermediate } = await createCaChain();
    const { cert, key } = await world.certificates.issue(intermediate, 'given', [PEER]);
    world.spec = { ...world.spec, tls: { secretName: 'own' } };
    world.give('own', { ca: intermediate.cert, cert, key });
    assert.deepEqual(await world.settle(), []);
    assert.equal(world.files.instance?.cert, cert);
    world.give('own', { ca: root, cert: cert + intermediate.cert, key });
    assert.deepEqual(await world.settle(), []);
    assert.deepEqual(splitCertificates(world.files.instance.ca), splitCertificates(root));
    world.give('own', { ca: intermediate.cert, cert, key });
    assert.deepEqual(await world.settle(), []);
    assert.equal(world.files.instance.ca.trim(), intermediate.cert.trim());
    assertNeighboursTrust(world);
  });

  it('carries the certificates of an external etcd, also without TLS between instances', async () => {
    const etcd = { endpoints: ['https://etcd:2379'], tlsSecretName: 'etcd-client' };
    const world = new World({ failover: { stateProvider: { etcd } } });
    const client = await world.issue();
    world.give('etcd-client', client);
    assert.deepEqual(await world.settle(), []);
    assert.deepEqual([world.files.mode, world.files.provider], ['off', client]);
  });
});
