/** Writes the bundle into a `dist` folder, beside the type declarations and the Web UI. */
import fs from 'node:fs';
import path from 'node:path';
import { readStamp, STAMP } from './stamp.mjs';

/** A running cluster loads some chunks on first use, so a checkout keeps those that it has replaced for this long. */
export const REPLACED_CHUNKS_MS = 7 * 86_400_000;

/** Writes `files`, which maps paths under `dist` to their content. The stamp goes last, and only with a `sources` hash. */
export function writeBundle(files, dist, sources) {
  const now = new Date();
  const replaced = readStamp(dist).files.filter((name) => !files.has(name));
  for (const file of replaced.map((name) => path.join(dist, name)))
    if (fs.existsSync(file)) fs.utimesSync(file, now, now);
  for (const [name, content] of files) write(path.join(dist, name), Buffer.from(content));
  if (sources === undefined) return;
  write(path.join(dist, STAMP), Buffer.from(JSON.stringify({ sources, files: [...files.keys()] })));
}

/** Removes the code in `dist` that is not among `names`, unless it was replaced less than `keptMs` ago. */
export function removeOldCode(names, dist, keptMs = 0) {
  for (const name of fs.readdirSync(dist, { recursive: true })) {
    const isCode = /\.(js|js\.map|proto)$/.test(name) && !name.startsWith('web/');
    if (!isCode || names.includes(name)) continue;
    const file = path.join(dist, name);
    const replacedMs = fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (keptMs === 0 || Date.now() - replacedMs > keptMs) fs.rmSync(file, { force: true });
  }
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
