/** Stores a folder as one fixture file: Brotli-compressed JSON that maps each path to its content in base64. */
import { globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

export function readFolder(folder: string): Record<string, string> {
  const names = globSync('**', { cwd: folder }).filter((name) =>
    statSync(path.join(folder, name)).isFile(),
  );
  return Object.fromEntries(
    names.toSorted().map((name) => [name, readFileSync(path.join(folder, name), 'base64')]),
  );
}

export function packedFiles(archive: string): readonly (readonly [name: string, bytes: Buffer])[] {
  const text = brotliDecompressSync(readFileSync(archive)).toString();
  const files = Object.entries(JSON.parse(text) as Record<string, string>);
  return files.map(([name, content]) => [name, Buffer.from(content, 'base64')]);
}

export function unpack(archive: string, folder: string): void {
  for (const [name, bytes] of packedFiles(archive)) {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, bytes, { mode: 0o600 });
  }
}
