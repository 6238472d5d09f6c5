/**
 * Maps container image names to application folders on this machine, because `tonearm up` pulls no images. The tag is
 * ignored, and a pod runs whatever code is in the folder.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export interface ImageCommand {
  readonly command: string;
  readonly args: readonly string[];
  readonly directory: string;
}

export type ImageVerdict =
  | { readonly kind: 'found'; readonly image: ImageCommand }
  | { readonly kind: 'unknown'; readonly reason: string };

export interface Images {
  resolve(image: string): ImageVerdict;
}

export const ENTRY_FILES = ['main.ts', 'main.js', 'src/main.ts', 'dist/main.js'];

/** Returns the application's entry file, or undefined if the folder has no application. */
export function entryFileOf(directory: string): string | undefined {
  return ENTRY_FILES.map((file) => path.join(directory, file)).find((file) => existsSync(file));
}

export class ApplicationImages implements Images {
  readonly #directories: Map<string, string>;

  /** `directories` maps image names to folders. */
  constructor(directories: Readonly<Record<string, string>>) {
    this.#directories = new Map(
      Object.entries(directories).map(([image, directory]) => [repositoryOf(image), directory]),
    );
  }

  resolve(image: string): ImageVerdict {
    const directory = this.#directories.get(repositoryOf(image));
    if (directory === undefined) {
      const reason = `no folder is known for the image "${image}": start with "tonearm up -f FILE --app DIR", where FILE names this image and DIR has its main.ts`;
      return { kind: 'unknown', reason };
    }
    const entry = entryFileOf(directory);
    if (entry === undefined) {
      const reason = `the folder ${directory} of the image "${image}" has none of ${ENTRY_FILES.join(', ')}`;
      return { kind: 'unknown', reason };
    }
    const args = [...conditions(), runtimeFile('launcher/main'), entry];
    return { kind: 'found', image: { command: process.execPath, args, directory } };
  }
}

/** Strips the tag and digest from a reference such as `registry:5000/team/app:tag@sha256:…`. */
export function repositoryOf(image: string): string {
  const name = image.split('@')[0] ?? image;
  const colon = name.lastIndexOf(':');
  return colon > name.lastIndexOf('/') ? name.slice(0, colon) : name;
}

/**
 * Returns the path of a program in `@tonearm/runtime`. It is the TypeScript source if this CLI runs from source, and
 * otherwise the compiled file.
 */
export function runtimeFile(name: string): string {
  const foundation = fileURLToPath(import.meta.resolve('@tonearm/runtime/internal/foundation'));
  const extension = path.extname(foundation);
  return path.join(path.dirname(foundation), '..', `${name}${extension}`);
}

/**
 * Returns the Node flags of this process that child processes must get too. `--conditions` is needed so that they
 * resolve modules in the same way. The size of the young generation is not passed on, because an idle instance would
 * keep that memory.
 */
export function conditions(): string[] {
  return process.execArgv.filter((flag) => /^(--conditions=|-C=|--no-warnings)/.test(flag));
}
