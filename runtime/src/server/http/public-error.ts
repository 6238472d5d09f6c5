import type { FastifyRequest } from 'fastify';
import { callerOf } from '../../auth/route-rights.ts';
import type { ClusterError, ErrorCode } from '../../foundation/errors.ts';
import { isServerError, withReference } from '../../roles/core/describe-failure.ts';
import type { FailureLog } from '../../roles/failure-log.ts';
import { hideInternals } from './browser/hide-internals.ts';

/** Returns the error that the caller of an HTTP request may see. `thrown` is the original, which is what gets logged. */
export type PublicError = (error: ClusterError, thrown: unknown) => ClusterError;

/** The `config` of a built-in role's route whose handler is one call, so that the effect of its error is the request's. */
export const STATES_EFFECT: object = { statesEffect: true };

/** The `config` of the routes of a browser API. */
export const FOR_BROWSERS: object = { isForBrowsers: true, ...STATES_EFFECT };

/** A route that changes the config can get these, which quote the error of a failed role. */
const QUOTE_STATE: ReadonlySet<ErrorCode> = new Set(['STATE_FORBIDS', 'CONFIG_ABORTED']);

export function publicErrorOf(failures: FailureLog, request: FastifyRequest): PublicError {
  const logged = loggedErrorOf(failures, request);
  if (failures.exposesErrors || !('isForBrowsers' in Object(request.routeOptions.config)))
    return logged;
  return (error, thrown) => {
    // The code gives these entries their own limit, so that they cannot crowd out those of exceptions.
    const route = `${request.method} ${request.routeOptions.url} (${error.code})`;
    return hideInternals(logged(error, thrown), () => failures.record({ route }, thrown));
  };
}

function loggedErrorOf(failures: FailureLog, request: FastifyRequest): PublicError {
  return (error, thrown) => {
    const quotesState = QUOTE_STATE.has(error.code) && callerOf(request).role === null;
    if (error.status < 500 && (!quotesState || failures.exposesErrors)) return error;
    const { method, routeOptions } = request;
    // Only the route's pattern is logged, because a role's URLs may hold keys or passwords.
    const url = routeOptions.url ?? '*';
    const place = { route: `${method} ${url}`, fields: { method, url } };
    if (quotesState) return withReference(error, failures.record(place, thrown));
    const { via, role, grants } = callerOf(request);
    // An unexpected error may quote any row, so a user or token with grants gets only a reference to the log.
    if (role !== null && grants !== undefined && isServerError(error))
      return withReference(error, failures.record(place, thrown));
    // While logins are not required, an anonymous caller has the role of an admin.
    return failures.answer(place, { error, thrown }, role === 'admin' && via !== 'anonymous');
  };
}
