import { AsyncResource } from 'node:async_hooks';
import type { TestContext } from 'node:test';
import type { MarkedRequest } from '../../../../runtime/src/functions/steps/core/marks.ts';
import { RouterService } from '../../../../runtime/src/sharding/router/router-service.ts';

/** Lets each request for a part that follows the marks wait for `delay` before it is sent. */
export function delayParts(
  { mock }: TestContext,
  delay: (set: string) => Promise<void> | undefined,
): void {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- It is called with its receiver.
  const { callWhole } = RouterService.prototype;
  const delayed: RouterService['callWhole'] = async function (this: RouterService, set, call) {
    const send = AsyncResource.bind(() => callWhole.call(this, set, call));
    if ((call.args[0] as MarkedRequest).awaitedHolds !== undefined) await delay(this.nameOf(set));
    return send();
  };
  mock.method(RouterService.prototype, 'callWhole', delayed);
}
