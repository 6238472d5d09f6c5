/** Builds the container image of `tonearm pack docker`, with the built application's folder as the build context. */
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { isInstalled, runProgram } from '../project/run-program.ts';
import { BUILT_IN_TEMPLATE, dnsName } from '../project/template.ts';
import { BUNDLED_NODE, type Build, COMMAND, SEPARATE_CLI } from './layout.ts';
import type { PackOptions } from './pack-options.ts';

const ENGINES = ['docker', 'podman', 'buildah'];

export function findEngine({ engine }: Pick<PackOptions, 'engine'>): string {
  const wanted = engine === undefined ? ENGINES : [engine];
  const found = wanted.find(isInstalled);
  if (found !== undefined) return found;
  throw new CommandError(`building an image needs ${wanted.join(' or ')} on the PATH`);
}

/** Returns an empty string unless the engine is installed as a snap, which has a /tmp of its own. */
export function adviseOnTemporaryFolder(engine: string): string {
  if (!existsSync(`/snap/bin/${engine}`)) return '';
  return `If ${engine} did not find a file, set TMPDIR to a folder in your home directory that is not hidden, because a snap cannot read /tmp.`;
}

/**
 * Builds the container image and returns its tags. It deletes files from the built application's folder, so it must run
 * after any tgz, deb or rpm package has been written from that folder.
 */
export async function packImage(
  build: Build,
  root: string,
  options: PackOptions,
): Promise<readonly string[]> {
  const { folder } = build;
  const { platform, tag: tags = [`localhost/${dnsName(build.name)}:${build.version}`] } = options;
  const remove = (name: string): void =>
    rmSync(path.join(folder, name), { recursive: true, force: true });
  remove(path.dirname(BUNDLED_NODE));
  if (build.hasCommand) for (const name of [COMMAND, SEPARATE_CLI]) remove(name);
  // Native modules built on this machine may not run in the image, so `node_modules` is removed if the platforms may
  // differ. The Dockerfile then installs the dependencies itself.
  if (process.platform !== 'linux' || platform !== undefined) remove('node_modules');
  appendFileSync(path.join(folder, '.dockerignore'), '\n!node_modules\n!node_modules/**\n');
  const flags = [
    `--file=${dockerfileOf(build, root)}`,
    `--label=org.opencontainers.image.version=${build.version}`,
    ...tags.map((tag) => `--tag=${tag}`),
    ...(platform === undefined ? [] : [`--platform=${platform}`]),
  ];
  const engine = findEngine(options);
  try {
    await runProgram(engine, ['build', ...flags, '.'], { cwd: folder, isShown: true });
  } catch (error) {
    throw new CommandError(
      `${(error as Error).message}\n${adviseOnTemporaryFolder(engine)}`.trimEnd(),
    );
  }
  return tags;
}

/**
 * Writes the Dockerfile to a place outside the build context, and returns its path. It is read from the original
 * project, because the project's ignore file may have excluded it from the build context.
 */
function dockerfileOf({ work, script }: Build, root: string): string {
  const [own, copy] = [path.join(root, 'Dockerfile'), path.join(work, 'Dockerfile')];
  const usual = readFileSync(path.join(BUILT_IN_TEMPLATE, 'Dockerfile'), 'utf8');
  const text = existsSync(own)
    ? readFileSync(own)
    : usual.replace('"/app/main.ts"', () => JSON.stringify(`/app/${script}`));
  writeFileSync(copy, text);
  return copy;
}
