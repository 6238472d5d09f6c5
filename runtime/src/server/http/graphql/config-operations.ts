/** Queries and mutations of config files, the DDL schema and events. */
import { hasRight } from '../../../auth/core/identity.ts';
import type { ConfigOutcome } from '../../../contract/admin/config-files.ts';
import type { EventPage } from '../../../contract/admin/events.ts';
import type { ConfigVersion } from '../../../contract/cluster-config.ts';
import { EVENTS_PER_PAGE_MAX } from '../../../contract/operations/monitoring.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { type Bindings, field, type Request } from './operation.ts';

interface ChangeInput {
  readonly sections?: readonly { readonly filename: string; readonly content?: string }[];
  readonly message?: string;
  readonly base?: ConfigVersion;
  readonly dryRun?: boolean;
}
interface SchemaInput {
  readonly as_yaml: string;
}
interface EventsInput {
  readonly kinds?: readonly string[];
  readonly before?: string;
  readonly limit?: number;
}

export const configOperations: Bindings = {
  Apicluster: {
    config: field('getConfigFiles', ({ sections }: { sections?: string[] }, request) =>
      files(request, sections),
    ),
    // Validation needs the same right as applying files, because a dry run locks the config and runs the roles' code.
    validate_config: field('applyConfigFiles', (input: ChangeInput, request) =>
      verdict(apply(request, { ...input, dryRun: true })),
    ),
    config_version: field('getClusterConfig', (_, { configMeta }) => configMeta()),
    config_history: field(
      'getConfigHistory',
      async (_, { api }) => (await api.getConfigHistory()).versions,
    ),
    config_diff: field(
      'diffConfig',
      async (range: { from?: number; to?: number }, { api }) =>
        (await api.diffConfig(range)).changes,
    ),
    config_schemas: field(
      'getConfigSchemas',
      async (_, { api }) => (await api.getConfigSchemas()).schemas,
    ),
    schema: field('getSchema', async (_, { api }) => ({ as_yaml: await api.getSchema() })),
    events: field('listEvents', events),
  },
  MutationApicluster: {
    config: field('applyConfigFiles', async (input: ChangeInput, request) => {
      await apply(request, input);
      return files(request, input.sections?.map(({ filename }) => filename) ?? []);
    }),
    config_rollback: field(
      'rollBackConfig',
      async (input: ChangeInput & { version: number }, { api }) =>
        (await api.rollBackConfig(input)).changes,
    ),
    config_force_reapply: field(
      'reapplyConfig',
      async ({ uuids = [] }: { uuids?: string[] }, { api }) => {
        if (uuids.length > 0) await api.reapplyConfig({ instances: uuids });
        return true;
      },
    ),
    schema: field('setSchema', async ({ as_yaml: text }: SchemaInput, { api }) => {
      await api.setSchema(text);
      return { as_yaml: await api.getSchema() };
    }),
    check_schema: field('checkSchema', ({ as_yaml: text }: SchemaInput, { api }) =>
      verdict(api.checkSchema(text)),
    ),
  },
};

async function files({ api, identity }: Request, names: readonly string[] | undefined) {
  const found = await api.getConfigFiles(hasRight(identity, 'admin') ? { secrets: 'shown' } : {});
  return found.files
    .filter(({ path }) => names?.includes(path) ?? true)
    .map(({ path, content, managedBy }) => ({ filename: path, content, managed_by: managedBy }));
}

function apply({ api }: Request, input: ChangeInput): Promise<ConfigOutcome> {
  const { sections = [], ...options } = input;
  const changed = sections.map(({ filename, content = null }) => ({ path: filename, content }));
  return api.applyConfigFiles({ ...options, files: changed });
}

/** Lists events. The admin API limits the size of a page but GraphQL does not, so a large `limit` takes many calls. */
async function events(input: EventsInput, request: Request): Promise<EventPage> {
  const { kinds, limit, ...filter } = input;
  const page = await request.api.listEvents({
    ...filter,
    kind: kinds?.join(','),
    limit: limit && Math.min(limit, EVENTS_PER_PAGE_MAX),
  });
  const left = (limit ?? 0) - EVENTS_PER_PAGE_MAX;
  if (left <= 0 || page.next === null) return page;
  const rest = await events({ ...input, before: page.next, limit: left }, request);
  return { events: [...page.events, ...rest.events], next: rest.next };
}

/**
 * Awaits a config validation. If the config is invalid, the error is returned as a normal GraphQL result. Any other
 * error means that the validation could not run, and is thrown.
 */
async function verdict(check: Promise<object>): Promise<object> {
  try {
    return await check;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.status >= 500) throw error;
    if (['CONFIG_MISSING', 'CONFIG_LOCKED', 'FORBIDDEN'].includes(error.code)) throw error;
    return { error: error.message, field: error.field };
  }
}
