/**
 * Remembers, for each cluster, which of the operator's planned actions were recently rejected, and which applied
 * objects the API server stored in a modified form. The planner uses both to avoid repeating a write in a loop. They
 * are kept only in memory, so each action is tried once more after the operator restarts.
 */
import type { Clock, Logger } from '@tonearm/runtime/internal/foundation';
import type { KubeObject } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import { identifyRewritten, needsApply } from '../core/diff/needs-apply.ts';
import { saysBudgetsOverlap, saysPatchIsMistyped } from '../core/kubernetes-messages.ts';
import type { RefusedAction } from '../core/snapshot.ts';
import type { Action } from '../core/verdict.ts';
import { identifyAction } from '../core/withhold-refused.ts';
import { AdminApiError } from '../ports/admin-api.ts';
import { EtcdError } from '../ports/etcd-admin.ts';
import { isNamespaceTerminating, KubeError } from '../ports/kube.ts';
import { parseKey } from './cluster-caches.ts';

/**
 * The HTTP statuses with which the API server rejects a write as invalid, or as forbidden by a policy or quota. An
 * immediate retry would fail in the same way.
 */
const REFUSED: readonly number[] = [400, 403, 422];
const RETRY_MS = 60_000;

interface Remembered extends Omit<RefusedAction, 'again'> {
  readonly sinceMs: number;
}

export class RefusedActions {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #remembered = new Map<string, readonly Remembered[]>();
  /** Fingerprints of objects that the server stored differently from what was applied, by cluster and object. */
  readonly #rewritten = new Map<string, Map<string, string>>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  of(key: string): readonly RefusedAction[] {
    const ages = (this.#remembered.get(key) ?? []).map((one) => ({
      ...one,
      age: this.#clock.monotonicMs() - one.sinceMs,
    }));
    // An action that is still needed is retried after `RETRY_MS`, and another rejection renews its entry. An entry that
    // is twice that old therefore belongs to an action that is no longer needed, and is left out.
    return ages
      .filter(({ age }) => age < 2 * RETRY_MS)
      .map(({ action, by, message, age }) => ({ action, by, message, again: age >= RETRY_MS }));
  }

  forget(key: string): void {
    this.#remembered.delete(key);
    this.#rewritten.delete(key);
  }

  rewrittenOf(key: string): ReadonlySet<string> {
    return new Set(this.#rewritten.get(key)?.values());
  }

  /**
   * Records whether the API server or a webhook modified an applied object. Such an object always differs from what the
   * operator wants, so without this record the operator would apply it again at every reconcile.
   */
  noteStored(
    key: string,
    { resource, intent }: Extract<Action, { kind: 'apply' }>,
    stored: KubeObject,
  ): void {
    const object = `${resource}/${intent.metadata.name}`;
    const rewritten = this.#rewritten.get(key) ?? new Map<string, string>();
    this.#rewritten.set(key, rewritten);
    if (!needsApply(intent, stored)) {
      rewritten.delete(object);
      return;
    }
    rewritten.set(object, identifyRewritten(intent, stored));
    this.#logger.info(
      { cluster: key, object },
      'the API server stored something other than what was applied',
    );
  }

  /**
   * Runs the action. If Kubernetes or an instance rejects it, records that and returns false. Rethrows other errors.
   */
  async attempt(key: string, action: Action, run: () => Promise<void>): Promise<boolean> {
    const id = identifyAction(action);
    const others = (this.#remembered.get(key) ?? []).filter((one) => one.action !== id);
    try {
      await run();
      if (others.length === 0) this.#remembered.delete(key);
      else this.#remembered.set(key, others);
      return true;
    } catch (error) {
      if (isNamespaceTerminating(error, parseKey(key).namespace)) throw error;
      const refusal = explainRefusal(action, error);
      if (refusal === undefined) throw error;
      this.#logger.warn({ cluster: key, action: action.kind, error: refusal.message }, 'refused');
      const sinceMs = this.#clock.monotonicMs();
      this.#remembered.set(key, [...others, { action: id, ...refusal, sinceMs }]);
      return false;
    }
  }
}

/**
 * Decides whether the reconcile can go on after a failed action. If it can, the result says who rejected the action and
 * why. The result is undefined, and the reconcile fails, if the error is not a rejection or if later actions depend on
 * this one. A rejected Secret does not fail the reconcile, because pods that need the Secret simply wait for it.
 */
function explainRefusal(
  action: Action,
  error: unknown,
): Pick<RefusedAction, 'by' | 'message'> | undefined {
  if (error instanceof AdminApiError) {
    const name = 'address' in action ? action.address : '';
    return { by: 'instance', message: `Instance ${name} rejected the request: ${error.message}` };
  }
  if (error instanceof EtcdError) {
    return { by: 'instance', message: `etcd has not accepted it yet: ${error.message}.` };
  }
  if (!(error instanceof KubeError)) return undefined;
  if (action.kind === 'request-certificate' && error.status === 404) {
    return { by: 'kubernetes', message: 'spec.tls.issuerRef needs cert-manager: install it.' };
  }
  const isOverlap = action.kind === 'evict-pod' && saysBudgetsOverlap(error.message);
  if (!isRefusal(error) && !isOverlap) return undefined;
  const object = nameObject(action);
  if (object === undefined) return undefined;
  return { by: 'kubernetes', message: `Kubernetes rejected ${object}: ${error.message}` };
}

/** Whether the API server rejected the object itself. */
function isRefusal({ status, message }: KubeError): boolean {
  return REFUSED.includes(status) || saysPatchIsMistyped(message);
}

function nameObject(action: Action): string | undefined {
  switch (action.kind) {
    case 'apply':
    case 'request-certificate':
      return `${action.intent.kind} ${action.intent.metadata.name}`;
    case 'create-cookie':
    case 'write-secret':
    case 'publish-operator-key':
      return `Secret ${action.name}`;
    case 'evict-pod':
    case 'delete-pod':
      return `the restart of pod ${action.name}`;
    case 'annotate-pod':
      return `the annotations of pod ${action.name}`;
    case 'patch-metadata':
      return `the labels and annotations of ${RESOURCES[action.resource].kind} ${action.name}`;
    case 'size-replica-set':
      return `spec.replicas of ReplicaSet ${action.name}`;
    case 'resize-claim':
      return `the size ${action.size} for PVC ${action.name}`;
    case 'retain-volume':
      return `the reclaim policy of PersistentVolume ${action.name}`;
    case 'delete-claim':
      return `the deletion of PVC ${action.name}`;
    case 'etcd':
      return `the deletion of ${(action.deleteClaim ?? action.deletePod)?.name ?? ''}`;
    default:
      return undefined;
  }
}
