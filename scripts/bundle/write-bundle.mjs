/** Writes the bundle into a `dist` folder, beside the type declarations and the Web UI. */
import fs from 'node:fs';
import path from 'node:path';

/** Writes `files`, which maps paths under `dist` to their content, and removes the code left by earlier builds. */
export function writeBundle(files, dist) {
  for (const [name, content] of files) write(path.join(dist, name), Buffer.from(content));
  for (const name of fs.readdirSync(dist, { recursive: true })) {
    const isCode = /\.(js|js\.map|proto)$/.test(name) && !name.startsWith('web/');
    if (isCode && !files.has(name)) fs.rmSync(path.join(dist, name), { force: true });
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
