/** The router API for roles, with the names and defaults of vshard's calls. */
import { checkOptions, keysOf } from '../../foundation/check-options.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { receivedFrom } from '../../net/core/effects.ts';
import { traced } from '../../net/core/remote-stack.ts';
import {
  type BucketKey,
  type CallMode,
  type CallOptions,
  type MapWriteOptions,
  typedBucketCalls,
  type Vshard,
} from '../../roles/api/vshard.ts';
import { DEFAULT_GROUP, requireBuckets } from '../buckets/bucket-call.ts';
import { bucketIdMpCrc32, bucketIdStrCrc32 } from '../core/bucket-id.ts';
import type { BucketRoutes } from './core/bucket-routes.ts';
import { callTimeoutMs } from './core/call-timeout.ts';
import { describeRouter } from './describe-router.ts';
import type { MapWrite } from './map-writes.ts';
import type { RouterService } from './router-service.ts';

const CALL_TIMEOUT_MS_DEFAULT = 5000;
const CALL_OPTIONS = keysOf<CallOptions>({ timeoutMs: 0 });
const MAP_WRITE_OPTIONS = keysOf<MapWriteOptions>({ timeoutMs: 0, bucketIds: 0 });
const MODE_OPTIONS = keysOf<CallMode>({ mode: 0, preferReplica: 0, balance: 0 });

type CallBucket = Vshard['callrw'];

export function makeVshard(router: RouterService, group = DEFAULT_GROUP): Vshard {
  const calling =
    (how: CallMode): CallBucket =>
    async (bucketId, fn, args, options) => {
      const { mode, preferReplica = false, balance = false } = how;
      const request = { group, bucketId, args, ...named(fn), timeoutMs: timeoutOf(options) };
      return traced(
        mode === 'read' && (preferReplica || balance)
          ? router.readReplica(request, { preferReplica, balance })
          : mode === 'read'
            ? router.call({ ...request, mode })
            : router.call({ ...request, mode }).catch(throwAsRpc),
      );
    };
  const call: Vshard['call'] = async (bucketId, mode, ...rest) =>
    calling(callModeOf(mode))(bucketId, ...rest);
  const strCrc32 = (key: BucketKey): number => bucketIdStrCrc32(key, requireBuckets(router, group));
  const routes = (): BucketRoutes | undefined => {
    const known = router.routes.of(group);
    if (known !== undefined) router.routes.want(group);
    return known;
  };
  return {
    get bucketCount() {
      return router.bucketCount(group);
    },
    bucketId: strCrc32,
    bucketIdStrCrc32: strCrc32,
    bucketIdMpCrc32: (key) => bucketIdMpCrc32(key, requireBuckets(router, group)),
    call,
    of: typedBucketCalls(call),
    callrw: calling({ mode: 'write' }),
    callro: calling({ mode: 'read' }),
    callbro: calling({ mode: 'read', balance: true }),
    callre: calling({ mode: 'read', preferReplica: true }),
    callbre: calling({ mode: 'read', preferReplica: true, balance: true }),
    mapCallro: async (fn, args, options) =>
      traced(router.whole.read({ group, args, ...named(fn), timeoutMs: timeoutOf(options) })),
    mapCallrw: async (fn, args, options) =>
      traced(
        router.wholeWrites.write({
          group,
          args,
          ...bucketsOf(options?.bucketIds),
          ...named(fn),
          timeoutMs: timeoutOf(options, MAP_WRITE_OPTIONS),
        }),
      ),
    route: (bucketId) => routes()?.ownerOf(bucketId),
    routeAll: () => routes()?.owners() ?? new Map<string, number>(),
    info: () => describeRouter(router, group),
    group: (name) => makeVshard(router, name),
  };
}

function throwAsRpc(error: unknown): never {
  throw receivedFrom('rpc', error);
}

function bucketsOf(given: MapWriteOptions['bucketIds']): Pick<MapWrite, 'bucketIds' | 'byBucket'> {
  if (given === undefined || !('get' in given)) return { bucketIds: given };
  return { bucketIds: [...given.keys()], byBucket: given };
}

function callModeOf(given: CallMode | CallMode['mode']): CallMode {
  const how = typeof given === 'string' ? { mode: given } : given;
  checkOptions("a call's mode", how, MODE_OPTIONS);
  if (['read', 'write'].includes(how.mode)) return how;
  const message = 'mode must be "read" or "write".';
  throw new ClusterError('REQUEST_INVALID', { field: 'mode', message });
}

function timeoutOf(options: CallOptions | undefined, known = CALL_OPTIONS): number {
  checkOptions('this call', options, known);
  return callTimeoutMs(options?.timeoutMs ?? CALL_TIMEOUT_MS_DEFAULT);
}

/** Splits a name at its last dot: `app.roles.storage.add` is the function `add` of the role `app.roles.storage`. */
function named(name: string): { readonly role: string; readonly fn: string } {
  const dot = name.lastIndexOf('.');
  if (dot > 0 && dot < name.length - 1)
    return { role: name.slice(0, dot), fn: name.slice(dot + 1) };
  throw new ClusterError('REQUEST_INVALID', {
    field: 'fn',
    message: `${JSON.stringify(name)} does not name a function: give "<role>.<function>"`,
  });
}
