import { ClusterError } from '../errors.ts';

/**
 * Throws if a transaction function returned a promise. Other requests would see its partial changes during an await.
 */
export function refuseThenable(result: unknown): void {
  const then: unknown =
    typeof result === 'object' && result !== null && 'then' in result ? result.then : undefined;
  if (typeof then !== 'function') return;
  // A rejection of the abandoned promise would otherwise be reported as unhandled.
  void Promise.resolve(result).catch(() => undefined);
  throw new ClusterError('REQUEST_INVALID', {
    message: 'A transaction must not wait: pass a synchronous function.',
  });
}
