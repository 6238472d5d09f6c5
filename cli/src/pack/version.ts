/** The version of a package, from `--version` or from git. */
import { CommandError } from '../command-error.ts';
import { runProgram } from '../project/run-program.ts';
import type { PackOptions } from './pack-options.ts';

const VERSION = /^v?(\d+\.\d+\.\d+)(?:-([A-Za-z][A-Za-z\d.]*))?(?:[-.](\d+)(?:-g[\da-f]+)?)?$/;
const FORMS = '1.2.0 or 1.2.0-rc.1';

/**
 * Converts a version, or the output of `git describe --long`, into a package version. For example, `v1.2.0-5-gabc123`
 * (5 commits after the tag) becomes `1.2.0.5`. Returns undefined if `text` has neither form.
 */
export function normalizeVersion(text: string): string | undefined {
  const [, release, preview, commits = '0'] = VERSION.exec(text) ?? [];
  if (release === undefined) return undefined;
  const tag = preview === undefined ? release : `${release}-${preview}`;
  return commits === '0' ? tag : `${tag}.${commits}`;
}

/** Converts the version for dpkg and rpm, which sort `1.0.0~rc.1` before `1.0.0`. */
export function systemVersion(version: string): string {
  return version.replace('-', '~');
}

export async function findVersion(
  cwd: string,
  { version, suffix }: Pick<PackOptions, 'version' | 'suffix'>,
): Promise<string> {
  if (suffix !== undefined && !/^[A-Za-z\d][A-Za-z\d.]*$/.test(suffix))
    throw new CommandError('--suffix may only contain letters, digits and "."', 2);
  const given = version ?? (await describe(cwd));
  const normal = normalizeVersion(given);
  if (normal !== undefined) return suffix === undefined ? normal : `${normal}.${suffix}`;
  throw new CommandError(
    version === undefined
      ? `the last git tag (${given}) is not a version such as ${FORMS}: add such a tag, or pass --version`
      : `--version must be like ${FORMS}, not "${version}"`,
    2,
  );
}

async function describe(cwd: string): Promise<string> {
  const versions = ['--match=[0-9]*.*.*', '--match=v[0-9]*.*.*'];
  try {
    return (await runProgram('git', ['describe', '--tags', '--long', ...versions], { cwd })).trim();
  } catch {
    throw new CommandError(
      'git has no version tag here: run "git tag 0.1.0", or pass --version',
      2,
    );
  }
}
