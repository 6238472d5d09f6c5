/** Reads a directory in sorted order, without ever sorting or converting all of its entries in one step. */
import { opendir } from 'node:fs/promises';

const RUN_LENGTH = 4096;

/** Returns the names that pass `isWanted`. The name of a subdirectory ends with `/`, as it does in a key. */
export async function sortedNames(
  folder: string,
  isWanted: (name: string) => boolean,
): Promise<Iterable<string>> {
  const runs: string[][] = [];
  let run: string[] = [];
  for await (const entry of await opendir(folder, { bufferSize: 1024 })) {
    const name = entry.isDirectory() ? `${entry.name}/` : entry.name;
    if (!isWanted(name) || run.push(name) < RUN_LENGTH) continue;
    insert(runs, run.sort().reverse());
    run = [];
  }
  insert(runs, run.sort().reverse());
  return merge(runs);
}

/** Each run is in descending order, and so are the runs by their last names. The last name of the last run is the lowest. */
function* merge(runs: string[][]): Generator<string, void> {
  for (let run = runs.pop(); run !== undefined; run = runs.pop()) {
    yield run.pop() as string;
    insert(runs, run);
  }
}

function insert(runs: string[][], run: string[]): void {
  const lowest = run.at(-1);
  if (lowest === undefined) return;
  runs.splice(runs.findLastIndex((other) => (other.at(-1) ?? '') > lowest) + 1, 0, run);
}
