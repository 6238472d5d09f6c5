/** Checks queries by `in`, by a path and by a multikey index. Each check continues from the cursors of the previous step. */
import { ParcelPages } from '../../support/workloads/parcel-pages.ts';
import { CLIENT_TIMEOUT_MS } from '../patience.ts';
import type { World } from '../world.ts';

const listings = new WeakMap<World, ParcelPages>();

export async function checkConditions(world: World): Promise<void> {
  if (world.shape.isStalled) return;
  const pages = listings.get(world) ?? new ParcelPages();
  listings.set(world, pages);
  await pages.checkNext(await world.cluster.client(), CLIENT_TIMEOUT_MS);
}
