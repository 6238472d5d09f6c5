/** The routes of `context.http.expose`. `contract/browser-protocol.ts` describes their messages. */
import type { FastifyInstance, FastifyRequest, onRequestHookHandler } from 'fastify';
import type { BrowserFailure, FailedAttempt } from '../../../contract/browser-protocol.ts';
import { ClusterError, renderError } from '../../../foundation/errors.ts';
import { asClusterError } from '../../../net/internal-calls.ts';
import type { FailureLog } from '../../../roles/failure-log.ts';
import { retirementOf } from '../app-retirement.ts';
import { FOR_BROWSERS, publicErrorOf } from '../public-error.ts';
import { admissionOf, authenticate } from './admission.ts';
import { type CallServices, runCall } from './browser-calls.ts';
import { runLookup, withoutAllow } from './browser-lanes.ts';
import { BrowserWatches, type WatchServices } from './browser-watches.ts';
import { addBuildRoute } from './build-route.ts';
import { RunningChecks } from './running-checks.ts';
import { resultJson } from './watch-stream.ts';

export interface BrowserRoutesOptions extends CallServices, WatchServices {
  readonly failures: FailureLog;
  /** The role that exposes the API. */
  readonly role: string;
  /** Aborts when the exposing role stops. */
  readonly signal: AbortSignal;
}

const STREAM_HEADERS = {
  'content-type': 'text/event-stream; charset=utf-8',
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
  // An idle connection would delay the stop of the instance.
  connection: 'close',
};

export function addBrowserRoutes(app: FastifyInstance, options: BrowserRoutesOptions): void {
  const { api, failures, clock } = options;
  const route = { bodyLimit: api.limits.bodyBytes, onRequest: requireJson, config: FOR_BROWSERS };
  const describe = (request: FastifyRequest, thrown: unknown): BrowserFailure => {
    const error = publicErrorOf(failures, request)(asClusterError(thrown), thrown);
    return { ...renderError(error), status: error.status };
  };

  const forLookups = withoutAllow(api);
  const checks = new RunningChecks(clock);
  app.post<{ Params: { name: string } }>('/call/:name', route, async (request, reply) => {
    const { params, body } = request;
    const outcome = await (params.name === '$lanes'
      ? runLookup(options, admissionOf(forLookups, request, clock), body)
      : runCall(options, admissionOf(api, request, clock, checks), params.name, body));
    void reply.type('application/json; charset=utf-8');
    if ('result' in outcome) {
      const listed =
        outcome.queries === undefined ? '' : `,"queries":${JSON.stringify(outcome.queries)}`;
      const lane = outcome.lane === undefined ? '' : `,"lane":${outcome.lane}`;
      return `{"result":${resultJson(outcome.result)}${lane}${listed}}`;
    }
    const { thrown, ...judgement } = outcome;
    const failed: FailedAttempt = { ...describe(request, thrown), ...judgement };
    return reply.code(failed.status).send(JSON.stringify(failed));
  });

  const watches = new BrowserWatches(options, app.prefix);
  const ends = [options.signal, retirementOf(app).signal];
  const close = (): void => {
    watches.close();
    for (const signal of ends) signal.removeEventListener('abort', close);
  };
  for (const signal of ends) signal.addEventListener('abort', close);
  app.addHook('onClose', async () => close());

  app.post('/watch', route, async (request, reply) => {
    const userOf = () => authenticate(api, request, clock);
    // A watch only reads, so its failures need no effect.
    const stream = await watches.open(userOf, request.body, (thrown) => ({
      ...describe(request, thrown),
      effect: undefined,
    }));
    if (request.raw.socket.destroyed) stream.finish();
    reply.raw.once('close', () => stream.destroy());
    return reply.headers(STREAM_HEADERS).send(stream);
  });

  app.post('/watch/change', route, async (request) => ({
    isChanged: await watches.change(() => authenticate(api, request, clock), request.body),
  }));

  const survey = () => options.routers.commonBuild(watches.name, options.role);
  addBuildRoute(app, route, { build: api.build, clock, survey });
}

/**
 * Protects APIs that authenticate with a cookie from cross-site request forgery. A page of another origin can send
 * forms and plain text, but it can send JSON only if a CORS preflight request has allowed that.
 */
const requireJson: onRequestHookHandler = ({ headers }, _reply, done) => {
  if (/^application\/json\s*(;|$)/i.test(headers['content-type'] ?? '')) return done();
  const message = 'The request needs the header "content-type: application/json".';
  done(new ClusterError('REQUEST_INVALID', { field: 'content-type', message }));
};
