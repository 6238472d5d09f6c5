/** Saves the rows that a restore replaces, and builds the command that puts them back. */
import { readFileSync, writeFileSync } from 'node:fs';
import { type ExportedKey, type SavedKey, savedKeySchema } from '@tonearm/runtime/internal';
import { CommandError } from '../../command-error.ts';
import type { TargetOptions } from '../../connection/admin-target.ts';
import { STATE_DIRECTORY } from '../../target-options.ts';
import { printable } from '../../terminal/columns.ts';

const USAGE = 2;

export function writeUndoFile(file: string, saved: SavedKey): void {
  try {
    writeFileSync(file, `${JSON.stringify(saved)}\n`, { flag: 'wx', mode: 0o600, flush: true });
  } catch (error) {
    throw new CommandError(
      `nothing was restored, because the present rows cannot be saved (${(error as Error).message}): name a new file with --save`,
    );
  }
}

export function readUndoFile(file: string, key: string): ExportedKey {
  let saved: SavedKey;
  try {
    const bytes = readFileSync(file);
    const encoding = { 255: 'utf-16le', 254: 'utf-16be' }[bytes[0] ?? 0];
    saved = savedKeySchema.parse(JSON.parse(new TextDecoder(encoding).decode(bytes)));
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    const why =
      syscall === undefined ? 'it must be an undo file, exactly as a restore saved it' : message;
    throw new CommandError(`--file ${file} cannot be read: ${why}`, USAGE);
  }
  if (saved.key === key) return { ...saved, warnings: [] };
  throw new CommandError(
    printable(`${file} has the rows of the key ${saved.key}, and not of ${key}`),
    USAGE,
  );
}

export function undoCommandOf(
  key: string,
  file: string,
  options: TargetOptions & { readonly isPlugin: boolean },
): string {
  const { url, cookieFile, caFile, cluster, kubernetes, context, kubeconfig, state, isPlugin } =
    options;
  const [namespace, name] = kubernetes?.split('/') ?? [];
  const target = isPlugin
    ? { namespace, cluster: name, context, kubeconfig }
    : {
        url,
        'cookie-file': cookieFile,
        'ca-file': caFile,
        cluster,
        kubernetes,
        context,
        state: state === STATE_DIRECTORY ? undefined : state,
      };
  const flags = Object.entries({ file, ...target }).flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}`, value],
  );
  const words = key.startsWith('-') ? [...flags, '--', key] : [key, ...flags];
  const quoted = words.map((word) =>
    /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`,
  );
  return `${isPlugin ? 'kubectl ' : ''}tonearm key restore ${quoted.join(' ')}`;
}
