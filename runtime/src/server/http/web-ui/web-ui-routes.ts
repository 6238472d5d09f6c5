/** Serves the Web UI at `/admin`. Its files are read from disk on each request, so they take no memory in between. */
import { Buffer } from 'node:buffer';
import path from 'node:path';
import type { FastifyPluginAsync, FastifyReply, FastifyRequest } from 'fastify';
import type { WebUiSettings } from '../../../contract/admin/web-ui.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { MountedFiles } from '../../../foundation/mounted-files.ts';
import { routeOptionsOf } from '../operations/operation-routes.ts';
import { pathOfModule, type WebUiPage } from './application-pages.ts';

export interface WebUiOptions extends Omit<WebUiSettings, 'pages'> {
  readonly pages: readonly WebUiPage[];
  /** A path, without a trailing slash, under which `/admin` is served too. It is empty if there is none. */
  readonly prefix: string;
  readonly platform: { readonly files: MountedFiles; randomBytes(size: number): Uint8Array };
}

interface Named {
  readonly Params: { readonly name: string };
}

/** The folder of the built Web UI. The relative path is the same whether this file runs from `src/` or from `dist/`. */
const FOLDER = path.resolve(import.meta.dirname, '../../../../dist/web');
const SCRIPT = 'text/javascript; charset=utf-8';
const TYPES = new Map([
  ['.js', SCRIPT],
  ['.css', 'text/css; charset=utf-8'],
  ['.svg', 'image/svg+xml'],
]);
const NOT_BUILT =
  'This copy of Tonearm has no Web UI, because it was not built.\n' +
  'In the repository, run "npm run build:ui" and reload this page. The admin API works without it.\n';

/** Serves the Web UI. Register it after the roles, so that a role's route on one of the same paths wins. */
export function webUiRoutes(options: WebUiOptions): FastifyPluginAsync {
  const { pages, prefix, platform, ...settings } = options;
  const shown = pages.filter(({ name }) => !settings.hiddenPages.includes(name));
  const plugin: FastifyPluginAsync = async (app) => {
    const isFree = (url: string): boolean => {
      const found = app.findRoute({ method: 'GET', url }) as {
        params: Record<string, unknown>;
      } | null;
      // A route such as `/*` or `/:team` does not claim the path, because it matches `admin` only as a parameter.
      return (
        found === null ||
        Object.values(found.params).some((value) => /^\/?admin(\/|$)/.test(String(value)))
      );
    };
    const paths = ['/admin', '/admin/ui/settings', '/admin/ui/x', '/admin/ui/pages/x'];
    if (!paths.every(isFree)) return;
    app.get('/admin', (request, reply) => sendPage(platform, request, reply));
    app.get<Named>('/admin/ui/:name', (request, reply) => sendAsset(platform, request, reply));
    app.route({
      ...routeOptionsOf('getUiSettings'),
      handler: async (): Promise<WebUiSettings> => ({
        ...settings,
        pages: shown.map(({ name, title }) => ({ name, title })),
      }),
    });
    app.route<Named>({
      ...routeOptionsOf('getUiPage'),
      handler: async (request, reply) => {
        const page = shown.find(({ name }) => name === request.params.name);
        if (page === undefined) throw new ClusterError('NOT_FOUND');
        const text = await platform.files.load(pathOfModule(page.module));
        return reply.type(SCRIPT).header('cache-control', 'no-store').send(text);
      },
    });
    // Browsers are redirected from `/` to the Web UI. This is a hook rather than a route, so that every other client
    // still gets a 404.
    app.addHook('onRequest', (request, reply, done) => {
      const isRoot = request.url === '/' && request.is404 && request.method === 'GET';
      if (isRoot && request.headers.accept?.includes('text/html') === true)
        void reply.redirect(prefix === '' ? 'admin' : `${prefix}/admin`);
      else done();
    });
  };
  // `skip-override` makes Fastify add the redirect hook above to the parent scope. In the plugin's own scope, the hook
  // would not run for `/`, which matches none of the plugin's routes.
  return Object.assign(plugin, { [Symbol.for('skip-override')]: true });
}

async function sendPage(
  platform: WebUiOptions['platform'],
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const html = await readIfPresent(platform.files, path.join(FOLDER, 'index.html'));
  void reply.headers({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
  if (html === undefined) return reply.code(503).type('text/plain; charset=utf-8').send(NOT_BUILT);
  // The Content Security Policy has a nonce for styles, because the Web UI's code editor adds a style element.
  const nonce = Buffer.from(platform.randomBytes(16)).toString('base64');
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  // Assets are linked by relative URLs, so that they load under any path prefix that a reverse proxy adds.
  const assets = /^[^?]*\/(\?|$)/.test(request.url) ? '"./ui/' : '"./admin/ui/';
  return reply
    .type('text/html; charset=utf-8')
    .headers({ 'content-security-policy': policy.join('; '), 'referrer-policy': 'same-origin' })
    .send(new TextDecoder().decode(html).replaceAll('"./ui/', assets).replace('%NONCE%', nonce));
}

async function sendAsset(
  platform: WebUiOptions['platform'],
  { params: { name }, headers }: FastifyRequest<Named>,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const type = /^[\w-]{1,100}\.\w+$/.test(name) ? TYPES.get(path.extname(name)) : undefined;
  const isGzip = /\bgzip\b(?!;\s*q=0(\.0*)?\s*(,|$))/.test(headers['accept-encoding'] ?? '');
  const file = path.join(FOLDER, 'ui', isGzip ? `${name}.gz` : name);
  const bytes = type === undefined ? undefined : await readIfPresent(platform.files, file);
  if (type === undefined || bytes === undefined)
    throw new ClusterError('NOT_FOUND', { message: 'The Web UI has no such file.' });
  return reply
    .type(type)
    .headers({
      // The file name contains a hash of the content, so the file can be cached forever.
      'cache-control': 'public, max-age=31536000, immutable',
      'x-content-type-options': 'nosniff',
      vary: 'accept-encoding',
      ...(isGzip ? { 'content-encoding': 'gzip' } : {}),
    })
    .send(bytes);
}

async function readIfPresent(files: MountedFiles, file: string): Promise<Uint8Array | undefined> {
  try {
    return await files.load(file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
