/** The failover settings of a Cluster, including its state provider. */
import { z } from 'zod';
import { withRules } from '../rules.ts';
import { etcdResourcesSchema, volumeSchema } from './instances.ts';
import { referenceSchema } from './metadata.ts';
import { podTemplateSchema } from './pod-settings.ts';

const ENDPOINT = /^https?:\/\/[^/?#@\s]+\/?$/;

const PROVIDER_TLS =
  'For https: a Secret with the CA to trust in ca.crt, a client certificate in tls.crt and tls.key, or both.';

const endpointSchema = withRules(z.string().min(1).max(256), [
  {
    rule: "self.matches('^https?://[^/?#@[:space:]]+/?$')",
    message: 'an etcd endpoint must be http:// or https:// with a host and a port',
    holds: (self) => ENDPOINT.test(self),
  },
]);

const etcdSchema = withRules(
  z.object({
    managed: z
      .object({
        resources: etcdResourcesSchema.optional(),
        volume: volumeSchema
          .partial()
          .describe('The volume of each etcd member. The size defaults to 2Gi.')
          .optional(),
        podTemplate: podTemplateSchema(
          'Merged into the pod template of etcd, like a strategic merge patch. The main container is named etcd.',
        ),
        replicas: z
          .literal([1, 3, 5])
          .default(1)
          .describe('The number of etcd members; 3 for production. Can be changed at any time.'),
        image: z
          .string()
          .min(1)
          .max(512)
          .regex(/^\S+$/)
          .optional()
          .describe(
            "The etcd image. A change restarts the members one at a time. Defaults to the image in use, or the operator's for a new etcd.",
          ),
        networkPolicy: z
          .boolean()
          .optional()
          .describe(
            "Whether a NetworkPolicy admits only the cluster's pods and the operator to etcd. Defaults to true.",
          ),
      })
      .optional()
      .describe('An etcd that the operator runs. Its volumes are retained.'),
    endpoints: z.array(endpointSchema).min(1).max(9).optional().meta({
      description: 'The URLs of an external etcd.',
      'x-kubernetes-list-type': 'set',
    }),
    prefix: z
      .string()
      .min(1)
      .max(256)
      .regex(/^\/[A-Za-z0-9_./-]*$/)
      .optional()
      .describe("The prefix of this cluster's keys. Default: /tonearm."),
    credentialsSecretName: referenceSchema
      .optional()
      .describe('A Secret with the keys username and password.'),
    tlsSecretName: referenceSchema.optional().describe(PROVIDER_TLS),
  }),
  [
    {
      rule: 'has(self.managed) != has(self.endpoints)',
      message: 'set exactly one of managed and endpoints for etcd',
      holds: (self) => (self.managed === undefined) !== (self.endpoints === undefined),
    },
    {
      rule: '!has(self.managed) || !(has(self.credentialsSecretName) || has(self.tlsSecretName))',
      message: 'credentialsSecretName and tlsSecretName can be used only with endpoints',
      holds: (self) =>
        self.managed === undefined ||
        (self.credentialsSecretName === undefined && self.tlsSecretName === undefined),
    },
  ],
);

const stateProviderSchema = withRules(
  z
    .object({
      etcd: etcdSchema.optional().describe('Use etcd, through its v3 API.'),
      stateboard: z
        .object({
          tlsSecretName: referenceSchema.optional().describe(PROVIDER_TLS),
        })
        .optional()
        .describe("Use the stateboard, Tonearm's own small state provider for development."),
    })
    .describe("The store that records the leaders. Default: the operator's default provider."),
  [
    {
      rule: 'has(self.etcd) != has(self.stateboard)',
      message: 'stateProvider must have exactly one of etcd and stateboard',
      holds: (self) => (self.etcd === undefined) !== (self.stateboard === undefined),
    },
  ],
);

const fencingSchema = z
  .object({
    mode: z
      .enum(['None', 'Connectivity', 'Lease'])
      .optional()
      .describe(
        'When a leader stops writing: never (None), when it cannot reach a majority (Connectivity), or when its ' +
          'lease expires (Lease). Default: Lease in mode Stateful, otherwise None.',
      ),
    // The lease TTL is capped at a minute, because a failed leader can block writes until its lease expires.
    ttlSeconds: z
      .int()
      .min(1)
      .max(60)
      .default(2)
      .describe('For Lease: how long the lease stays valid after each renewal.'),
    timeoutSeconds: z
      .int()
      .min(0)
      .max(3600)
      .default(10)
      .describe(
        'For Connectivity: how long a leader keeps writing while it cannot reach a majority.',
      ),
    pauseSeconds: z
      .int()
      .min(1)
      .max(3600)
      .default(2)
      .describe('For Connectivity: the interval between connectivity checks.'),
  })
  .prefault({})
  .describe('Fencing, which keeps a replica set from having two leaders.');

const autoreturnSchema = z
  .object({
    enabled: z.boolean().default(false).describe('Whether leadership returns automatically.'),
    delaySeconds: z
      .int()
      .min(0)
      .max(86_400)
      .default(300)
      .describe('How long to wait before leadership returns.'),
  })
  .prefault({})
  .describe(
    'Returns leadership to the first instance in the failover priority once it is healthy again.',
  );

const suppressingSchema = z
  .object({
    enabled: z.boolean().default(false).describe('Whether failover can be suppressed.'),
    threshold: z
      .int()
      .min(1)
      .max(1_000_000)
      .default(5)
      .describe(
        'The number of unplanned leader changes within a window above which failover is suppressed.',
      ),
    windowSeconds: z.int().min(1).max(86_400).default(60).describe('The length of the window.'),
  })
  .prefault({})
  .describe(
    'Suspends automatic failover of a replica set for a while if its leader changes too often.',
  );

export const failoverSchema = withRules(
  z.object({
    mode: z
      .enum([
        'Disabled',
        'Eventual',
        'Stateful',
        'Raft',
        'disabled',
        'eventual',
        'stateful',
        'raft',
      ])
      .default('Stateful')
      .describe(
        'How leaders are chosen: by the config alone (Disabled), by membership (Eventual), through the state ' +
          'provider (Stateful), or by election (Raft).',
      ),
    failoverTimeoutSeconds: z
      .int()
      .min(1)
      .max(3600)
      .default(2)
      .describe(
        'How long an unresponsive instance stays suspect before another one may take over.',
      ),
    stateProvider: stateProviderSchema.optional(),
    fencing: fencingSchema,
    leaderAutoreturn: autoreturnSchema,
    checkCookieHash: z
      .boolean()
      .default(true)
      .describe(
        'Whether to raise an issue if a cluster with a different cookie uses the state provider.',
      ),
    suppressing: suppressingSchema,
    immunityTimeoutSeconds: z
      .int()
      .min(0)
      .max(86_400)
      .default(15)
      .describe('How long a newly appointed leader is kept even if it seems unhealthy.'),
    preferredZone: z
      .string()
      .min(1)
      .max(253)
      .optional()
      .describe('The zone to prefer when several instances could become leader.'),
    spreadLeaders: z
      .enum(['None', 'Zone', 'Node', 'none', 'zone', 'node'])
      .default('None')
      .describe('Whether to spread the leaders of different replica sets across zones or nodes.'),
    disableRaftOnSmallClusters: z
      .boolean()
      .default(true)
      .describe(
        'In mode Raft: whether replica sets with one or two instances behave as in mode Disabled.',
      ),
  }),
  [
    {
      rule: "!has(self.fencing) || !has(self.fencing.mode) || self.fencing.mode != 'Connectivity' || (self.failoverTimeoutSeconds > self.fencing.timeoutSeconds && self.fencing.timeoutSeconds >= self.fencing.pauseSeconds)",
      message:
        'with fencing.mode Connectivity, failoverTimeoutSeconds must be longer than fencing.timeoutSeconds, which ' +
        'must be at least fencing.pauseSeconds',
      holds: ({ fencing, failoverTimeoutSeconds }) =>
        fencing.mode !== 'Connectivity' ||
        (failoverTimeoutSeconds > fencing.timeoutSeconds &&
          fencing.timeoutSeconds >= fencing.pauseSeconds),
    },
    {
      rule: "!has(self.fencing) || !has(self.fencing.mode) || ((self.fencing.mode == 'Lease') == (self.mode in ['Stateful', 'stateful']) && (self.fencing.mode != 'Connectivity' || self.mode in ['Eventual', 'eventual']))",
      message:
        'mode Stateful always uses fencing.mode Lease, no other mode can, and Connectivity is for mode Eventual: correct or omit fencing.mode',
      fieldPath: '.fencing.mode',
      ratchets: true,
      holds: ({ mode, fencing }) =>
        fencing.mode === undefined ||
        ((fencing.mode === 'Lease') === (mode.toLowerCase() === 'stateful') &&
          (fencing.mode !== 'Connectivity' || mode.toLowerCase() === 'eventual')),
    },
  ],
)
  .prefault({})
  .describe('How leaders are chosen when instances fail.');
