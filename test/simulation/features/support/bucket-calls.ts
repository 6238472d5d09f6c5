import type { BucketCall } from '../../../../runtime/src/sharding/buckets/bucket-call.ts';
import { BucketService } from '../../../../runtime/src/sharding/buckets/bucket-service.ts';
import { world } from './simulated-suite.ts';

/** Lets a suite lose or repeat the calls that a storage gets from other instances. Call it before the storages start. */
export function interceptBucketCalls(
  intercept: (
    call: Pick<BucketCall, 'role' | 'mode'>,
    deliver: () => Promise<unknown>,
  ) => Promise<unknown>,
): void {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- It is called with its receiver below.
  const { handlers } = BucketService.prototype;
  BucketService.prototype.handlers = function () {
    const served = handlers.call(this);
    return new Map(served).set('bucket.call', (body) =>
      intercept(body as BucketCall, async () => served.get('bucket.call')?.(body)),
    );
  };
  world().time.root.onKill(() => void Object.assign(BucketService.prototype, { handlers }));
}
