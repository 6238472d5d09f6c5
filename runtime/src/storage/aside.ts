/** `aside/` keeps what a repair has replaced. Each repair gets a folder of its own, which only a person deletes. */
import type { Disk } from './disk.ts';

export const ASIDE_FOLDER = 'aside';

/**
 * Returns the path of an unused folder, such as `aside/0003-rebuild`. The folder exists once a file is moved or written
 * into it, so repairs that may run at the same time need different labels.
 */
export async function newAsideFolder(disk: Pick<Disk, 'list'>, label: string): Promise<string> {
  const numbers = (await disk.list(ASIDE_FOLDER)).map((name) => Number.parseInt(name, 10) || 0);
  const next = numbers.reduce((a, b) => Math.max(a, b), 0) + 1;
  return `${ASIDE_FOLDER}/${String(next).padStart(4, '0')}-${label}`;
}
