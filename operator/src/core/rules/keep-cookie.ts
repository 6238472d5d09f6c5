/**
 * Maintains the Secret that holds the cluster cookie (the instances' shared secret) and the operator's public keys.
 *
 * The operator creates the cookie once. A user may supply one instead, or edit it to rotate it. The Secret has no
 * owner, because data that outlives the Cluster needs its original cookie. If the Secret is lost while instances are
 * running, no new one is created, because running and newly started instances would reject each other.
 */
import { LABELS } from '../../api/names.ts';
import { cookieSecretName } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Action, Verdict } from '../verdict.ts';
import { act } from '../verdict.ts';

/**
 * The number of the operator's public keys kept in the Secret. Keeping the previous key beside the current one means
 * that a key rotation never locks the operator out of the instances.
 */
const KEYS_KEPT = 2;

export function keepCookie(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, cookie, operator } = snapshot;
  const name = cookieSecretName(cluster.metadata.name);
  if (cookie === undefined) {
    if (runsInstances(snapshot)) return lost(name, cluster.metadata.name);
    const keys = `${operator.publicKey.trim()}\n`;
    const action: Action = { kind: 'create-cookie', name, keys };
    return [act([action], 'CreatingCookie', `Creating Secret ${name}.`)];
  }
  if (!cookie.hasCookie) {
    return [
      {
        kind: 'stop',
        refused: true,
        reason: 'CookieMissing',
        message: `Secret ${name} exists without the key "cookie": add one. A cluster that already has data needs its original cookie.`,
      },
    ];
  }
  const keys = splitKeys(cookie.operatorKeys);
  const own = operator.publicKey.trim();
  if (keys.includes(own)) return keys.length > 1 ? retireKeys(snapshot, name) : [];
  const next = [own, ...keys].slice(0, KEYS_KEPT).map((key) => `${key}\n`);
  return [
    act(
      [{ kind: 'publish-operator-key', name, keys: next.join('') }],
      'PublishingKey',
      `Adding the operator's public key to Secret ${name}.`,
    ),
  ];
}

/**
 * Removes the operator's previous public key from the Secret, once any instance responds. Another instance may still
 * have an old copy of the Secret, with only the previous key. The operator can reach that one too, because it retries a
 * rejected call with its previous key.
 */
function retireKeys({ instances, operator }: ClusterSnapshot, name: string): readonly Verdict[] {
  if (!instances.some(({ answer }) => answer.kind === 'status')) return [];
  const action: Action = {
    kind: 'publish-operator-key',
    name,
    keys: `${operator.publicKey.trim()}\n`,
  };
  return [
    act([action], 'PublishingKey', `Removing the operator's previous key from Secret ${name}.`),
  ];
}

function runsInstances({ instances, pods }: ClusterSnapshot): boolean {
  const running = pods.filter((pod) => pod.status?.phase === 'Running');
  return instances.some(({ podName }) => running.some(({ metadata }) => metadata.name === podName));
}

function lost(secret: string, cluster: string): readonly Verdict[] {
  const selector = `${LABELS.cluster}=${cluster},${LABELS.component}=instance`;
  const reason = 'CookieLost';
  const message =
    `Secret ${secret} is gone, but running instances still use its cookie: restore it. Or get a ` +
    `new cookie with kubectl delete pods -l ${selector}, which briefly stops the whole cluster.`;
  const missing = `Secret ${secret}`;
  return [
    { kind: 'complain', reason, message, missing },
    { kind: 'stop', refused: false, reason, message, missing },
  ];
}

function splitKeys(pem: string): readonly string[] {
  return (pem.match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g) ?? []).map((key) =>
    key.trim(),
  );
}
