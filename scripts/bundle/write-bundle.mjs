/** Writes the bundle into a `dist` folder, beside the type declarations and the Web UI. */
import fs from 'node:fs';
import path from 'node:path';
import { isCurrent, readStamp, STAMP, sourceHash } from './stamp.mjs';

/** A running cluster loads some chunks on first use, so a checkout keeps those that it has replaced for this long. */
const REPLACED_CHUNKS_MS = 7 * 86_400_000;

/** Builds a bundle of the checkout with `build`, unless it is current. */
export async function updateBundle(bundle, build) {
  if (isCurrent(bundle)) return;
  // The hash is taken first, so that a file that is saved during the build causes another build.
  const sources = sourceHash(bundle);
  const files = await build();
  const now = new Date();
  const replaced = readStamp(bundle.folder).files.filter((name) => !files.has(name));
  for (const file of replaced.map((name) => path.join(bundle.folder, name)))
    if (fs.existsSync(file)) fs.utimesSync(file, now, now);
  writeBundle(files, bundle.folder, REPLACED_CHUNKS_MS);
  const stamp = JSON.stringify({ sources, files: [...files.keys()] });
  write(path.join(bundle.folder, STAMP), Buffer.from(stamp));
}

/**
 * Writes `files`, which maps paths under `dist` to their content. It removes the code left by earlier builds, unless that
 * was replaced less than `keptMs` ago.
 */
export function writeBundle(files, dist, keptMs = 0) {
  for (const [name, content] of files) write(path.join(dist, name), Buffer.from(content));
  for (const file of oldCodeIn(dist, [...files.keys()]).map((name) => path.join(dist, name))) {
    const replacedMs = fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (keptMs === 0 || Date.now() - replacedMs > keptMs) fs.rmSync(file, { force: true });
  }
}

/** Returns the code in `dist` that is not among the bundle's `names`. */
export function oldCodeIn(dist, names) {
  const isCode = (name) => /\.(js|js\.map|proto)$/.test(name) && !name.startsWith('web/');
  const all = fs.readdirSync(dist, { recursive: true });
  return all.filter((name) => isCode(name) && !names.includes(name));
}

/** Writes a file if its content has changed. The write is atomic, because another process may be reading the file. */
export function write(file, content) {
  if (fs.existsSync(file) && content.equals(fs.readFileSync(file))) return;
  fs.mkdirSync(path.dirname(file), { recursive: true });
  const temporary = `${file}.${process.pid}.tmp`;
  const isCommand = content.subarray(0, 2).toString() === '#!';
  fs.writeFileSync(temporary, content, { mode: isCommand ? 0o755 : 0o644 });
  fs.renameSync(temporary, file);
}
