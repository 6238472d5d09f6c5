/** How a Cluster encrypts its traffic, and where its certificates come from. */
import { z } from 'zod';
import { withRules } from '../rules.ts';
import { referenceSchema } from './metadata.ts';

const DNS_NAME = /^(\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/;

const KEY_SIZES = { ECDSA: [256, 384, 521], RSA: [2048, 3072, 4096, 8192] };

const privateKeySchema = withRules(
  z.object({
    algorithm: z.enum(['ECDSA', 'RSA']).default('ECDSA').describe('The key algorithm.'),
    size: z
      .int()
      .min(256)
      .max(8192)
      .optional()
      .describe('The key size in bits. Default: 256 for ECDSA, and 2048 for RSA.'),
  }),
  [
    {
      rule: "!has(self.size) || (self.algorithm == 'RSA' ? self.size in [2048, 3072, 4096, 8192] : self.size in [256, 384, 521])",
      message: 'size must be 256, 384 or 521 for ECDSA, and 2048, 3072, 4096 or 8192 for RSA',
      holds: ({ algorithm, size }) => size === undefined || KEY_SIZES[algorithm].includes(size),
    },
  ],
);

export const tlsSpecSchema = withRules(
  z.object({
    enabled: z
      .boolean()
      .default(true)
      .describe(
        'Whether instances, the operator and the managed etcd use TLS and authenticate each other. A change needs no downtime.',
      ),
    clients: z
      .enum(['Optional', 'Required'])
      .default('Optional')
      .describe('Whether clients may still connect in plaintext.'),
    dnsNames: z
      .array(z.string().min(1).max(253).regex(DNS_NAME))
      .max(32)
      .optional()
      .describe(
        'More names for the certificate of the instances, such as that of a load balancer.',
      ),
    secretName: referenceSchema
      .optional()
      .describe(
        'A Secret with ca.crt, tls.crt and tls.key to use as the certificate of the instances.',
      ),
    issuerRef: z
      .object({
        name: referenceSchema.describe('The name of the issuer.'),
        kind: z.string().min(1).max(63).default('Issuer').describe('Issuer or ClusterIssuer.'),
        group: z
          .string()
          .min(1)
          .max(253)
          .default('cert-manager.io')
          .describe('The API group of the issuer.'),
      })
      .optional()
      .describe('A cert-manager issuer for the certificate of the instances.'),
    privateKey: privateKeySchema
      .describe('The key to request from cert-manager, for an issuer that demands a certain kind.')
      .optional(),
    serviceNames: z
      .enum(['All', 'Qualified'])
      .optional()
      .describe(
        'Which names of the Services to request from cert-manager. Qualified requests only those under svc and svc.cluster.local. Default: All.',
      ),
  }),
  [
    {
      rule: '!(has(self.secretName) && has(self.issuerRef))',
      message: 'set at most one of secretName and issuerRef',
      holds: (self) => self.secretName === undefined || self.issuerRef === undefined,
    },
    {
      rule: 'has(self.issuerRef) || !(has(self.privateKey) || has(self.serviceNames))',
      message: 'privateKey and serviceNames require issuerRef',
      holds: (self) =>
        self.issuerRef !== undefined || (self.privateKey ?? self.serviceNames) === undefined,
    },
    {
      rule: "self.enabled || self.clients != 'Required'",
      message: 'clients can be Required only while TLS is enabled',
      holds: (self) => self.enabled || self.clients !== 'Required',
    },
  ],
).describe(
  "TLS, with certificates from the operator's CA unless secretName or issuerRef is set. If omitted, a new " +
    "cluster gets the operator's default, and an existing one stays as it is.",
);

export const tlsStatusSchema = z
  .object({
    mode: z
      .enum(['off', 'accept', 'prefer', 'require'])
      .describe('The current TLS mode of the cluster: off, accept, prefer or require.'),
    notAfter: z
      .string()
      .max(40)
      .meta({ format: 'date-time', description: 'When the certificate of the instances expires.' })
      .optional(),
  })
  .describe('The state of TLS.');
