import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import type { Manifest } from '../embedded/manifests.ts';
import { destinationOf } from './destination.ts';
import { planOperator } from './operator.ts';
import { type Deployment, planCommands, shellLine } from './plan-commands.ts';

function kubeconfig(name: string, server = 'https://127.0.0.1:6443', more = {}): object {
  return {
    contexts: [{ name: 'mine', context: { namespace: 'team' } }],
    clusters: [{ name, cluster: { server, ...more } }],
  };
}

const KIND = kubeconfig('kind-dev');
const MINIKUBE = kubeconfig('second', 'https://192.168.49.2:8443', {
  extensions: [{ extension: { provider: 'minikube.sigs.k8s.io' } }],
});
const registry = 'registry.example.com:5000/team';

function commands(config: object, changes: Partial<Deployment> = {}): readonly string[] {
  return planCommands({
    ...{ source: { root: '/shop', isExample: false }, name: 'shop', options: {}, engine: 'docker' },
    ...{ version: '1.0.0', tag: 't', work: '/work', checkout: undefined, packages: ['/o', '/r'] },
    ...{ operator: 'keep', hasNamespace: true, isChecked: false, target: {}, nodes: ['node'] },
    destination: destinationOf(config, [], {}),
    ...changes,
  }).map(({ command }) => shellLine(command));
}

describe('the destination of a deployment', () => {
  it('is local only if a known tool runs the cluster on this machine', () => {
    const remote = kubeconfig('kind-shared', 'https://ci.example.com');
    const configs = [
      KIND,
      kubeconfig('k3d-dev', 'https://0.0.0.0:1'),
      MINIKUBE,
      remote,
      kubeconfig('tunnel'),
    ];
    assert.deepEqual(
      configs.map((config) => destinationOf(config, [], { registry }).isLocal),
      [true, true, true, false, false],
    );
  });

  it('needs a valid registry, unless images can be loaded', () => {
    assert.throws(() => destinationOf(kubeconfig('production'), [], {}), /pass --registry/);
    for (const bad of ['https://example.com', 'example.com/a,b=c', '-x', ''])
      assert.throws(() => destinationOf(KIND, [], { registry: bad }), /--registry must be/);
  });

  it('has the namespace of the flag, the manifest or the context, and rejects a conflict', () => {
    const named = [{ namespace: 'own', file: 'f.yaml', kind: 'Cluster', name: 'a' } as Manifest];
    assert.equal(destinationOf(KIND, [], { namespace: 'given' }).namespace, 'given');
    assert.equal(destinationOf(KIND, named, {}).namespace, 'own');
    assert.equal(destinationOf(KIND, [], {}).namespace, 'team');
    assert.throws(() => destinationOf(KIND, named, { namespace: 'given' }), /metadata\.namespace/);
  });
});

describe('the commands of a deployment', () => {
  it('load an archive into kind, minikube and k3d', () => {
    assert.deepEqual(commands(KIND), [
      'mkdir -m 700 /work',
      'tonearm pack docker /shop --tag=localhost/shop:t --version=1.0.0 --engine=docker',
      'docker save --output=/work/application.tar localhost/shop:t',
      'kind load image-archive /work/application.tar --name=dev',
      'docker exec node crictl images --output=json',
    ]);
    assert.deepEqual(commands(MINIKUBE, { engine: 'buildah' }).slice(2), [
      'buildah push localhost/shop:t docker-archive:/work/application.tar:localhost/shop:t',
      'minikube image load /work/application.tar --profile=second',
      'minikube image ls --profile=second',
    ]);
    const k3d = commands(kubeconfig('k3d-my-dev')).at(-2);
    assert.equal(k3d, 'k3d image import /work/application.tar --cluster=my-dev');
  });

  it('build both images for the nodes, and keep the operator off those of another architecture', () => {
    const target = { platform: 'linux/arm64', onlyArch: 'arm64' };
    const all = commands(KIND, { operator: 'install', target });
    assert.equal(all.filter((line) => line.includes('--platform=linux/arm64')).length, 2);
    assert.match(all.at(-1) ?? '', /^helm .*nodeSelector\.kubernetes\\\.io\/arch=arm64/);
  });

  it('name the context wherever they reach Kubernetes', () => {
    const all = commands(KIND, { operator: 'install', hasNamespace: false, isChecked: true });
    const reaching = all.filter((line) => /^(helm|kubectl|tonearm check) /.test(line));
    assert.deepEqual(
      reaching.map((line) => line.includes('context=mine')),
      [true, true, true],
    );
  });

  it('are printed so that a shell passes each word on unchanged', () => {
    const words = ["it's", '$(id) `id`', 'a\\.b', '', '*', '~'];
    const line = shellLine(['printf', '%s\\n', ...words]);
    assert.equal(execFileSync('sh', ['-c', line], { encoding: 'utf8' }), `${words.join('\n')}\n`);
  });
});

describe('the operator', () => {
  const operator = ({ available = 1, marked = '', watched = '', version = '1' }): object => ({
    metadata: { name: 'o', namespace: 'n', labels: { 'app.kubernetes.io/version': version } },
    spec: {
      template: {
        metadata: { annotations: { 'tonearm.dev/installed-image': marked } },
        spec: {
          containers: [{ image: 'i', env: [{ name: 'TONEARM_WATCH_NAMESPACES', value: watched }] }],
        },
      },
    },
    status: { availableReplicas: available },
  });
  const plan = (...found: readonly object[]): string => planOperator(found, 'team', '1').action;

  it('is installed if there is none, and never changed while it runs', () => {
    assert.equal(plan(), 'install');
    assert.equal(plan(operator({ marked: 'i', version: '0' })), 'keep');
    assert.equal(plan(operator({ watched: 'a' }), operator({ watched: 'b,team' })), 'keep');
    assert.throws(() => plan(operator({ watched: 'teams' })), /watchNamespaces of n\/o/);
  });

  it('is repaired only if it is still the installation of this command', () => {
    assert.equal(plan(operator({ available: 0, marked: 'i' })), 'repair');
    for (const other of [{}, { marked: 'replaced' }, { marked: 'i', version: '2' }])
      assert.throws(() => plan(operator({ available: 0, ...other })), /n\/o has no available pod/);
  });
});
