/**
 * How long the operator waits for a Secret or ConfigMap before it reports a failure. A release often holds an
 * ExternalSecret, a SealedSecret or a Certificate, whose controller creates the Secret some time after the Cluster.
 */
export const REFERENCE_GRACE_MS = 300_000;
