/** Bundles the page on its first request, so that the example needs no build step. A project would serve Vite's output. */
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { RoleRoutes } from '@tonearm/runtime/role';

const ENTRIES = ['@tonearm/runtime/browser', '@tonearm/runtime/react'];
const fileOf = (specifier: string): string => fileURLToPath(import.meta.resolve(specifier));

async function bundle(): Promise<string> {
  const { build } = await import('rolldown');
  const { output } = await build({
    input: fileOf('../page/app.tsx'),
    resolve: { alias: Object.fromEntries(ENTRIES.map((entry) => [entry, fileOf(entry)])) },
    tsconfig: false,
    write: false,
  });
  return output[0].code;
}

export const pageRoutes: RoleRoutes = async (app) => {
  let script: Promise<string> | undefined;
  const serve = (url: string, type: string, read: () => Promise<string | Buffer>): void => {
    app.get(url, async (_request, reply) => reply.type(type).send(await read()));
  };
  serve('/', 'text/html', () => readFile(fileOf('../page/index.html')));
  serve('/style.css', 'text/css', () => readFile(fileOf('../page/style.css')));
  serve('/app.js', 'text/javascript', () => (script ??= bundle()));
};
