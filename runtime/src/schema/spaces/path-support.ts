/** Keeps indexes with JSON paths out of a cluster in which an instance cannot read them. */
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import type { IndexOptions } from '../../storage/core/spaces/space-definition.ts';
import { asksForPaths } from '../../storage/index-builds.ts';

interface Indexed {
  readonly name: string;
  readonly indexes: readonly IndexOptions[];
}

/** Before new spaces with such indexes are created, gives this instance time to hear from the others. */
export async function awaitPathSupport(
  storage: Pick<SpaceStorage, 'makeReady'>,
  spaces: readonly Indexed[],
): Promise<void> {
  const space = spaces.find(({ indexes }) => asksForPaths(indexes));
  if (space === undefined) return;
  const release = await storage.makeReady(space.name, { indexes: space.indexes });
  release();
}

/** Explains why declarations cannot be applied beside an instance of 0.3.0, if they add such an index. */
export function whyPathsMustWait(
  stored: readonly Indexed[],
  wanted: readonly Indexed[],
): string | undefined {
  for (const { name, indexes } of wanted) {
    const existing = stored.find((space) => space.name === name)?.indexes ?? [];
    const added = indexes.find(
      (index) => asksForPaths([index]) && !existing.some((each) => each.name === index.name),
    );
    if (added !== undefined)
      return `Index "${name}.${added.name}" has a JSON path, but an instance still runs Tonearm 0.3.0 or earlier. Upgrade all instances first, and declare the index in the next release.`;
  }
  return undefined;
}
