/** Serves the page. The script is bundled on its first request, so that the example needs no build step. */
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { RoleRoutes } from '@tonearm/runtime/role';

const POLICY = "default-src 'self'; img-src data:; frame-ancestors 'none'";

const fileOf = (specifier: string): string => fileURLToPath(import.meta.resolve(specifier));

async function bundle(): Promise<string> {
  const { build } = await import('rolldown');
  const { output } = await build({
    input: fileOf('./script.ts'),
    resolve: { alias: { '@tonearm/runtime/browser': fileOf('@tonearm/runtime/browser') } },
    tsconfig: false,
    write: false,
  });
  return output[0].code;
}

export const pageRoutes: RoleRoutes = async (app) => {
  let script: Promise<string> | undefined;
  app.get('/', async (_request, reply) => {
    const html = await readFile(fileOf('./index.html'));
    return reply.type('text/html').header('content-security-policy', POLICY).send(html);
  });
  app.get('/style.css', async (_request, reply) =>
    reply.type('text/css').send(await readFile(fileOf('./style.css'))),
  );
  app.get('/script.js', async (_request, reply) => {
    script ??= bundle();
    return reply.type('text/javascript').send(await script);
  });
};
