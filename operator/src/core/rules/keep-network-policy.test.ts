import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { ModelWorld } from '../../testing/model-world.ts';

const NAME = 'employees-instances';

describe('keepNetworkPolicy', () => {
  it('follows spec.networkPolicy, and never admits everyone for an empty list', () => {
    const world = new ModelWorld(buildCluster());
    const clientsWith = (networkPolicy: Cluster['spec']['networkPolicy']): unknown => {
      world.editSpec((spec) => ({ ...spec, networkPolicy }));
      for (let round = 0; round < 3; round++) world.reconcile();
      const policy = world.networkPolicies.get(NAME) as
        | { spec?: { ingress: { from: unknown }[] } }
        | undefined;
      return policy?.spec?.ingress.slice(2).map(({ from }) => from);
    };
    assert.equal(clientsWith(undefined), undefined);
    assert.deepEqual(clientsWith({}), [[{ podSelector: {} }]]);
    assert.deepEqual(clientsWith({ clients: [] }), []);
    assert.deepEqual(
      clientsWith({ clients: [{ cidr: '10.0.0.0/8' }, { namespaceLabels: { team: 'shop' } }] }),
      [
        [
          { ipBlock: { cidr: '10.0.0.0/8' } },
          { namespaceSelector: { matchLabels: { team: 'shop' } } },
        ],
      ],
    );
    assert.equal(clientsWith(undefined), undefined);
  });
});
