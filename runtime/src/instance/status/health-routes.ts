/**
 * The health probes. Liveness means only that the process responds, and readiness that the instance can serve its
 * roles.
 */
import type { FastifyPluginAsync } from 'fastify';
import type { FailureLog } from '../../roles/failure-log.ts';
import type { InstanceState } from '../core/instance-state.ts';

export interface Health {
  readonly state: string;
  readonly error: string | null;
  readonly isReady: boolean;
  /** Why the instance is not ready, or an empty string if it is. */
  readonly reason: string;
}

/**
 * Computes the result of the probes. An instance is ready once its roles run, and stays ready while they apply a
 * change.
 */
export function describeHealth(
  state: InstanceState,
  facts: { readonly serves: boolean; readonly isEnding: boolean },
): Health {
  const { name, error } = state;
  const { serves, isEnding } = facts;
  const isConfigured = name === 'RolesConfigured' || (name === 'ConfiguringRoles' && serves);
  const isReady = isConfigured && !isEnding;
  const why = isEnding ? 'the instance stops' : `the state is ${name || 'starting'}`;
  return { state: name, error, isReady, reason: isReady ? '' : why };
}

export function healthRoutes(health: () => Health, failures: FailureLog): FastifyPluginAsync {
  return async (app) => {
    app.get('/health/live', async () => ({ status: 'ok' }));
    app.get('/health/startup', async () => ({ status: 'ok', state: health().state }));
    app.get('/health/ready', async (_request, reply) => {
      const now = health();
      return reply.code(now.isReady ? 200 : 503).send({
        status: now.isReady ? 'ok' : 'not ready',
        state: now.state,
        ...(now.reason === '' ? {} : { reason: now.reason }),
        ...(now.error === null
          ? {}
          : { error: failures.answerProbe('GET /health/ready', now.error) }),
      });
    });
  };
}
