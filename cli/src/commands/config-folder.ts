/** Config files on this machine. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import {
  type ConfigFile,
  decodeText,
  sectionNameSchema,
  YamlError,
} from '@tonearm/runtime/contract';
import { CommandError } from '../command-error.ts';

interface LocalFile {
  readonly path: string;
  readonly content: string;
}

const USAGE = 2;
/** Hidden files such as `.git` and `.DS_Store`, and editors' backups. */
const IGNORED = /^\.|~$/;

/** A file is named by its base name, and the files in a folder by their path inside it. */
export function readConfigFiles(paths: readonly string[]): LocalFile[] {
  return paths.flatMap((given) => read(given, undefined));
}

function read(file: string, name: string | undefined): LocalFile[] {
  try {
    if (!statSync(file).isDirectory()) {
      return [{ path: name ?? path.basename(file), content: decodeText(readFileSync(file)) }];
    }
    return readdirSync(file)
      .filter((entry) => !IGNORED.test(entry))
      .flatMap((entry) => read(path.join(file, entry), path.posix.join(name ?? '', entry)));
  } catch (error) {
    if (error instanceof CommandError) throw error;
    const reason = error instanceof YamlError ? '' : 'cannot be read: ';
    throw new CommandError(`${file} ${reason}${(error as Error).message}`, USAGE);
  }
}

export function writeConfigFiles(folder: string, files: readonly ConfigFile[]): void {
  const stray = files.find(
    (file) => !sectionNameSchema.safeParse(file.path.replace(/\.yml$/, '')).success,
  );
  if (stray !== undefined)
    throw new CommandError(`the instance sent the invalid path "${stray.path}"`);
  mkdirSync(folder, { recursive: true });
  for (const file of files) {
    const target = path.join(folder, file.path);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, file.content, { mode: 0o600 });
  }
}
