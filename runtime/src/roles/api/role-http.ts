/** The HTTP routes of a role. Their `schema` may hold zod schemas, which then type the request and the reply. */
import type { FastifyPluginAsync, FastifyTypeProvider, RawServerDefault } from 'fastify';
import type { BrowserApi } from './define-browser-api.ts';

/** Matches zod's types structurally, because an application may have its own copy of zod. */
type ZodSide<Schema, Side extends 'input' | 'output'> = Schema extends {
  readonly _zod: Readonly<Record<Side, infer Value>>;
}
  ? Value
  : unknown;

export interface ZodTypeProvider extends FastifyTypeProvider {
  readonly validator: ZodSide<this['schema'], 'output'>;
  readonly serializer: ZodSide<this['schema'], 'input'>;
}

/** A Fastify plugin whose routes are typed by their zod schemas. */
export type RoleRoutes = FastifyPluginAsync<
  Record<string, unknown>,
  RawServerDefault,
  ZodTypeProvider
>;

export interface RoleHttp {
  register(plugin: RoleRoutes): void;
  // eslint-disable-next-line @typescript-eslint/unified-signatures -- A union would leave the parameter of an inline plugin untyped.
  register(plugin: FastifyPluginAsync): void;
  /**
   * Returns the Fastify plugin that serves an API to browsers. Register it with a `prefix`, after the plugins that its
   * `authenticate` needs.
   */
  expose(api: BrowserApi): FastifyPluginAsync;
}
