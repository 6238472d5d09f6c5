/** Runs the Tonearm operator inside the `tonearm up` process. It is the same code that runs on real Kubernetes. */
import { type DefaultStateProvider, readSettings, startOperator } from '@tonearm/operator/internal';
import { type Logger, systemClock } from '@tonearm/runtime/internal/foundation';

export interface EmbeddedOperatorOptions {
  /** The URL of the embedded API. */
  readonly url: string;
  /** The file that points kubectl at `url`. */
  readonly kubeconfig: string;
  readonly provider: DefaultStateProvider;
  readonly logger: Logger;
  /** Called if the operator stops unexpectedly. */
  onFailure(error: unknown): void;
}

export interface EmbeddedOperator {
  stop(): Promise<void>;
}

const SETTINGS = {
  // The operator stores its own objects in this namespace, which keeps them out of the namespaces that users work in.
  TONEARM_NAMESPACE: 'kube-system',
  // Leader election is unnecessary, because `tonearm up` runs only one operator.
  TONEARM_LEADER_ELECTION: 'false',
  TONEARM_HTTP_HOST: '127.0.0.1',
  TONEARM_HTTP_PORT: '0',
  // TLS is unnecessary because all traffic stays on loopback.
  TONEARM_DEFAULT_TLS: 'false',
};

export function startEmbeddedOperator(options: EmbeddedOperatorOptions): EmbeddedOperator {
  const verdict = readSettings([], SETTINGS);
  if (verdict.kind === 'invalid') throw new Error(verdict.problems.join('; '));
  const operator = startOperator({
    settings: verdict.settings,
    kubeConfig: { kind: 'loopback', url: options.url },
    shownKubeconfig: options.kubeconfig,
    defaultStateProvider: options.provider,
    logger: options.logger,
    clock: systemClock,
  });
  operator.ended.catch((error: unknown) => options.onFailure(error));
  return { stop: () => operator.close() };
}
