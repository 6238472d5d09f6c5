/** The labels and annotations that a Cluster passes on to every object that the operator creates for it. */
import { z } from 'zod';
import { API_GROUP, LABELS } from '../names.ts';
import { type Rule, withRules } from '../rules.ts';

const ENTRIES_MAX = 64;
const PREFIX = '[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*';
const NAME = '[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?';
const KEY = new RegExp(`^(${PREFIX}/)?${NAME}$`);

/** The operator or the StatefulSet controller sets these labels, and selects by them. */
const RESERVED_LABELS = [
  ...Object.values(LABELS).filter((label) => !label.startsWith(API_GROUP)),
  'apps.kubernetes.io/pod-index',
  'controller-revision-hash',
  'statefulset.kubernetes.io/pod-name',
];

type MapRule = Rule<Record<string, string>>;

const KEY_RULES: readonly MapRule[] = [
  {
    // The schema's `maxProperties` does this on the API server.
    message: `must have at most ${ENTRIES_MAX} entries`,
    holds: (self) => Object.keys(self).length <= ENTRIES_MAX,
  },
  {
    rule: `self.all(k, k.matches('${KEY.source.replaceAll('\\/', '/')}'))`,
    message:
      'a key must be a name of at most 63 letters, digits, dots, dashes and underscores, with an optional prefix such as example.com/',
    holds: (self) => Object.keys(self).every((key) => KEY.test(key)),
  },
  {
    rule: `self.all(k, !k.startsWith('${API_GROUP}/'))`,
    message: `keys that begin with ${API_GROUP}/ are reserved for the operator`,
    holds: (self) => Object.keys(self).every((key) => !key.startsWith(`${API_GROUP}/`)),
  },
];

const RESERVED_RULE: MapRule = {
  rule: `self.all(k, !(k in [${RESERVED_LABELS.map((label) => `'${label}'`).join(', ')}]))`,
  message: `these labels are set by the operator or by Kubernetes: ${RESERVED_LABELS.join(', ')}`,
  holds: (self) => !RESERVED_LABELS.some((label) => Object.hasOwn(self, label)),
};

const labelValueSchema = z.string().regex(new RegExp(`^(${NAME})?$`));

export const inheritedMetadataSchema = z
  .object({
    labels: withRules(
      z
        .record(z.string(), labelValueSchema)
        .meta({ description: 'Labels to add.', maxProperties: ENTRIES_MAX }),
      [...KEY_RULES, RESERVED_RULE],
    ).optional(),
    annotations: withRules(
      z
        .record(z.string(), z.string())
        .meta({ description: 'Annotations to add.', maxProperties: ENTRIES_MAX }),
      KEY_RULES,
    ).optional(),
  })
  .describe(
    'Labels and annotations for everything that the operator creates, including pods and PVCs. A change also reaches existing objects, and restarts nothing.',
  );
