import { existsSync, mkdirSync } from 'node:fs';
import { run } from '../box/processes.ts';

/** Mounts this machine's npm cache, registry settings and extra certificates into the build, but not into the image. */
export async function npmSettings(): Promise<readonly string[]> {
  const setting = async (name: string): Promise<string> =>
    (await run('npm', ['config', 'get', name])).trim();
  const cache = await setting('cache');
  mkdirSync(cache, { recursive: true });
  const lent = {
    '/npm/cache': cache,
    '/npm/npmrc': await setting('userconfig'),
    '/npm/ca.pem': process.env['NODE_EXTRA_CA_CERTS'] ?? '',
  };
  return Object.entries(lent)
    .filter(([, source]) => existsSync(source))
    .map(([target, source]) => `--volume=${source}:${target}`);
}
