/** The rules that maintain a cluster's CA and TLS Secret, and that move the cluster from one TLS mode to the next. */
import { isSameStore } from '@tonearm/runtime/internal/config';
import { TLS_FILES } from '@tonearm/runtime/internal/contract';
import { needsApply } from '../diff/needs-apply.ts';
import { wantedProvider } from '../failover/state-provider.ts';
import { clusterUuidOf } from '../identity.ts';
import { withInheritedMetadata } from '../resources/inherited-metadata.ts';
import { clusterLabels } from '../resources/labels.ts';
import { caSecretName, certificateName, namespaceOf, tlsSecretName } from '../resources/names.ts';
import { ownerReference } from '../resources/owner.ts';
import { planRollout } from '../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { readTopology } from '../topology.ts';
import { act, type Verdict, wait } from '../verdict.ts';
import { instanceNames, requestedCommonName } from './certificate-names.ts';
import type { KeyPair, TlsFacts, TlsFiles } from './facts.ts';
import { revisionOfFiles, writeTlsFiles } from './files.ts';
import { findLaggard, outdatedInstance } from './laggards.ts';
import { nextFiles } from './next-files.ts';
import {
  hasNoPods,
  isStarting,
  isUntouched,
  providerSecretName,
  tlsModeOf,
  wantsTls,
} from './state.ts';

export const CA_KEY_FILE = 'ca.key';

export function reconcileCertificates(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { tls } = snapshot;
  if (tls === undefined || !needsFiles(snapshot)) return [];
  const { newCa, problem } = tls.offer;
  const verdicts = [
    ...keepCertificate(snapshot, tls),
    ...(newCa === undefined ? keepFiles(snapshot, tls) : [storeCa(snapshot, newCa)]),
  ];
  if (problem?.kind === 'wait') verdicts.push(wait(problem.reason, problem.message));
  else if (problem !== undefined) verdicts.push({ ...problem, kind: 'refuse' });
  const [first] = verdicts;
  // The reconcile stops here if pods need a TLS Secret that is not stored yet, because later rules would build the pods
  // without their certificates.
  const isEssential =
    isUntouched(snapshot) ||
    (tls.stored === undefined && (hasNoPods(snapshot) || tlsModeOf(snapshot) !== 'off'));
  if (first === undefined || !isEssential) return verdicts;
  return [...verdicts, halt(first)];
}

function halt({ reason, message }: Pick<Verdict, 'reason' | 'message'>): Verdict {
  return { kind: 'stop', refused: false, reason, message };
}

function needsFiles(snapshot: ClusterSnapshot): boolean {
  return (
    snapshot.tls?.stored !== undefined ||
    tlsModeOf(snapshot) !== 'off' ||
    wantsTls(snapshot) ||
    providerSecretName(snapshot.cluster) !== undefined
  );
}

function storeCa({ cluster }: ClusterSnapshot, { cert, key }: KeyPair): Verdict {
  const name = caSecretName(cluster.metadata.name);
  const files = { [TLS_FILES.instance.ca]: cert, [CA_KEY_FILE]: key };
  return act(
    [{ kind: 'write-secret', name, files }],
    'CreatingCa',
    `Storing a new CA in Secret ${name}.`,
  );
}

function keepFiles(snapshot: ClusterSnapshot, tls: TlsFacts): readonly Verdict[] {
  const { cluster } = snapshot;
  const wanted = wantedFiles(snapshot, tls);
  if (wanted === undefined) return [];
  const present = tls.stored ?? { ...wanted, mode: tlsModeOf(snapshot) };
  const laggard = findLaggard(snapshot) ?? awaitedRollout(snapshot, wanted);
  const isInUse = laggard === undefined && (tls.stored !== undefined || present.mode === 'off');
  const next = isUntouched(snapshot) ? wanted : nextFiles(present, wanted, isInUse, snapshot.nowMs);
  const isStored = (files: TlsFiles): boolean =>
    tls.stored !== undefined &&
    revisionOfFiles(cluster, files) === revisionOfFiles(cluster, tls.stored);
  if (isStored(next)) return awaitLaggard(snapshot, isStored(wanted) ? undefined : laggard);
  const name = tlsSecretName(cluster.metadata.name);
  const action = { kind: 'write-secret', name, files: writeTlsFiles(cluster, next) } as const;
  return [act([action], 'UpdatingTls', `Updating Secret ${name}; the TLS mode is ${next.mode}.`)];
}

function awaitLaggard(snapshot: ClusterSnapshot, blocker: string | undefined): readonly Verdict[] {
  const laggard = blocker ?? outdatedInstance(snapshot);
  if (laggard === undefined) return [];
  const message = `The TLS mode is ${tlsModeOf(snapshot)}; the change of mode or certificates waits for ${laggard}.`;
  return [wait('UpdatingTls', message)];
}

/**
 * Returns the words "the rolling update", for a status message, if the next TLS mode must wait for a rollout. Turning
 * TLS on begins with a rollout that mounts the certificates. Until it ends, a rollback could bring back pods that have
 * none, so the cluster must not start to depend on TLS.
 */
function awaitedRollout(snapshot: ClusterSnapshot, wanted: TlsFiles): string | undefined {
  const isBeginning = tlsModeOf(snapshot) === 'accept' && wanted.isEnabled;
  const isRolling = isBeginning && planRollout(snapshot).status !== undefined;
  return isRolling ? 'the rolling update' : undefined;
}

/**
 * Returns the desired content of the TLS Secret. If a certificate is currently unavailable, the stored one is kept.
 * Returns undefined if a required certificate is neither available nor stored.
 */
function wantedFiles(snapshot: ClusterSnapshot, { stored, offer }: TlsFacts): TlsFiles | undefined {
  const isEnabled = wantsTls(snapshot);
  const { instance = stored?.instance, etcd = stored?.etcd, provider = stored?.provider } = offer;
  const needsCertificates = isEnabled || tlsModeOf(snapshot) !== 'off';
  if (needsCertificates && [instance, etcd].includes(undefined)) return undefined;
  return {
    clusterUuid: clusterUuidOf(snapshot),
    isEnabled,
    mode: isEnabled ? 'require' : 'off',
    requiresClientTls: requiresClientTls(snapshot),
    instance,
    etcd,
    provider: needsProviderFiles(snapshot) ? provider : undefined,
  };
}

function requiresClientTls({ cluster }: ClusterSnapshot): boolean {
  return cluster.spec.tls?.clients === 'Required';
}

/**
 * Whether the TLS Secret needs certificates for an external state provider. After the spec changes to another provider,
 * the certificates are kept until the instances have stopped using the old one.
 */
function needsProviderFiles(snapshot: ClusterSnapshot): boolean {
  if (providerSecretName(snapshot.cluster) !== undefined) return true;
  if (snapshot.config === undefined && !isStarting(snapshot.cluster)) return true;
  const wanted = wantedProvider(snapshot);
  const present = readTopology(snapshot.config).failover.state_provider;
  return !isSameStore(present, wanted.kind === 'usable' ? wanted.config : undefined);
}

function keepCertificate({ cluster }: ClusterSnapshot, { offer }: TlsFacts): readonly Verdict[] {
  const issuerRef = cluster.spec.tls?.enabled === true ? cluster.spec.tls.issuerRef : undefined;
  if (issuerRef === undefined) return [];
  const name = certificateName(cluster.metadata.name);
  const labels = clusterLabels(cluster.metadata.name, 'cluster');
  const commonName = requestedCommonName(cluster);
  const secretTemplate = cluster.spec.inheritedMetadata;
  const intent = withInheritedMetadata(cluster, {
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata: {
      name,
      namespace: namespaceOf(cluster),
      labels,
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      secretName: name,
      ...(secretTemplate && { secretTemplate }),
      issuerRef,
      ...(commonName === undefined ? {} : { commonName }),
      dnsNames: instanceNames(cluster),
      usages: ['digital signature', 'server auth', 'client auth'],
      privateKey: { algorithm: 'ECDSA', ...cluster.spec.tls?.privateKey, rotationPolicy: 'Always' },
    },
  });
  if (!needsApply(intent, offer.certificate)) return [];
  const message = `Requesting Certificate ${name} from cert-manager.`;
  return [act([{ kind: 'request-certificate', intent }], 'RequestingCertificate', message)];
}
