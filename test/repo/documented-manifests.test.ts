import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import valuesSchema from '../../charts/tonearm-cluster/values.schema.json' with { type: 'json' };
import { rolloutSpecSchema } from '../../operator/src/api/v1alpha1/rollout.ts';
import { exampleErrors } from '../support/manual/example-errors.ts';
import { pagesWithExamples } from '../support/manual/pages.ts';

const block = (language: string, ...lines: string[]): string =>
  [`\`\`\`${language}`, ...lines, '```'].join('\n');
const yaml = (...lines: string[]): string => block('yaml', ...lines);
const patch = (rest: string): string => block('sh', `kubectl --context a patch tcl/shop ${rest}`);

/** Each page has one mistake. The pattern starts with the number of its line. */
const MISTAKES: Readonly<Record<string, readonly [page: string, error: RegExp]>> = {
  'YAML syntax': [yaml('spec:', '  image: a: b'), /3: Nested mappings/],
  'a resource': [
    yaml('apiVersion: tonearm.dev/v1alpha1', 'kind: Backup', 'metadata: { name: a }', 'spec: {}'),
    /5: spec.clusterName: Required/,
  ],
  'a second document': [yaml('spec: {}', '---', 'kind: Clutser'), /4: kind/],
  'a field': [yaml('spec:', '  replicaSets:', '    - name: a', '      cuont: 2'), /5: .*cuont/],
  'a rule of the CRD': [yaml('spec:', '  standby: {}'), /\d: .*backup/],
  'a pod template': [
    yaml('spec:', '  podTemplate:', '    spec: { nodeSelecter: {} }'),
    /4: .*nodeSelecter/,
  ],
  'an option': [
    yaml('spec:', '  env: [{ name: TONEARM_MEMTX, value: "1" }]'),
    /3: .*unknown option/,
  ],
  'a config section': [
    yaml('spec:', '  config:', '    expiration: { space: {} }'),
    /4: .*space: unknown/,
  ],
  'chart values': [yaml('# values.yaml', 'monitoring:', '  alert: {}'), /4: monitoring.alert:/],
  "the operator's values": [yaml('# operator-values.yaml', 'image: 1'), /3: image:/],
  'instances.yml': [yaml('# instances.yml', 'a: {}', 'a.b: { http_port: x }'), /4: .*http_port/],
  'replicasets.yml': [yaml('# replicasets.yml', 'a: { instances: [] }'), /3: a.instances:/],
  'failover.yml': [yaml('# failover.yml', 'mode: statefull'), /3: mode:/],
  'JSON syntax': [block('json', '{,}'), /2: .*JSON/],
  'a merge patch': [patch(`--type merge \\\n -p '{"spec":{"readOnly":1}}'`), /2: spec.readOnly:/],
  'a JSON patch': [
    patch(`--type=json -p '[{"op":"add","path":"/spec/count","value":3}]'`),
    /2: spec.count:/,
  ],
  'a patch without a type': [patch(`-p '{}'`), /2: a patch needs/],
  'helm --set': ['Run `helm install a charts/tonearm-cluster --set spec.imag=b`.', /1: spec.imag:/],
  'a block in a list': [`1. Add:\n${yaml('spec: { x: 1 }').replace(/^/gm, '   ')}`, /3: spec.x:/],
  'a quoted block that is not closed': ['> ~~~yaml\n> spec: { x: 1 }\n', /2: spec.x:/],
  'YAML without a root': [yaml('volume: {}'), /2: a YAML block needs/],
  'an unknown language': [block('typescript', 'run();'), /1: no check knows/],
  'a block without a language': [block('', 'run();'), /1: no check knows/],
  'code that is marked as text': [block('text', 'const a = 1;'), /2: .*a ts block/],
  'a manifest in a script': [
    block('sh', 'kubectl apply -f - <<END', 'spec: {}', 'END'),
    /2: .*a yaml block/,
  ],
  'a block without a fence': ['Add:\n\n    spec: {}', /3: .*needs a fence/],
};

describe('the check of documented manifests', () => {
  it('accepts the README, the concepts and the guides', () => {
    assert.deepEqual(pagesWithExamples().flatMap(exampleErrors), []);
  });

  it("lets the cluster's chart set every field of spec.rollout", () => {
    const { properties } = valuesSchema;
    assert.deepEqual(
      Object.keys(properties.spec.properties.rollout.properties).toSorted(),
      Object.keys(rolloutSpecSchema.shape).toSorted(),
    );
  });

  for (const [kind, [text, error]] of Object.entries(MISTAKES)) {
    it(`names the page and line of a mistake: ${kind}`, () => {
      assert.match(
        exampleErrors({ name: 'page', text }).join('\n'),
        new RegExp(`^page:${error.source}.*$`),
      );
    });
  }
});
