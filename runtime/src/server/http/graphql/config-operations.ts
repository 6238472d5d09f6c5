/** Queries and mutations of config files, the DDL schema and events. */
import type { ChangeOptions } from '../../../admin/config/config-api.ts';
import { hasRight } from '../../../auth/core/identity.ts';
import type { ConfigOutcome } from '../../../contract/config-files.ts';
import type { EventQuery } from '../../../events/events.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { type Operations, type Request, read, write } from './operation.ts';

interface ChangeInput extends Omit<ChangeOptions, 'author'> {
  readonly sections?: readonly { readonly filename: string; readonly content?: string }[];
}
interface SchemaInput {
  readonly as_yaml: string;
}

export const configOperations: Operations = {
  Apicluster: {
    config: read(({ sections }: { sections?: string[] }, request) => files(request, sections)),
    // A dry run locks the config and calls the roles' validation.
    validate_config: write((input: ChangeInput, request) =>
      verdict(apply(request, { ...input, dryRun: true })),
    ),
    config_version: read((_, { admin }) => admin.clusterConfig()?.meta),
    config_history: read((_, { admin }) => admin.config.history()),
    config_diff: read(
      async (range: { from?: number; to?: number }, { admin }) =>
        (await admin.config.diff(range)).changes,
    ),
    config_schemas: read((_, { admin }) => admin.config.schemas()),
    schema: read((_, { schema }) => ({ as_yaml: schema.text })),
    events: read((query: EventQuery, { admin, identity }) => {
      if ((query.limit ?? 0) < 0) {
        const message = 'limit must not be negative.';
        throw new ClusterError('REQUEST_INVALID', { field: 'limit', message });
      }
      return admin.events.list({ ...query, withLogins: hasRight(identity, 'admin') });
    }),
  },
  MutationApicluster: {
    config: write(async (input: ChangeInput, request) => {
      await apply(request, input);
      return files(request, input.sections?.map(({ filename }) => filename) ?? []);
    }),
    config_rollback: write(
      async ({ version, ...rest }: ChangeInput & { version: number }, { admin, identity }) =>
        (await admin.config.rollback(version, { ...rest, author: identity.name })).changes,
    ),
    config_force_reapply: write(async ({ uuids = [] }: { uuids?: string[] }, { admin }) => {
      if (uuids.length > 0) await admin.config.forceReapply(uuids);
      return true;
    }),
    schema: write(async ({ as_yaml: text }: SchemaInput, { schema, identity }) => {
      await schema.apply(text, identity.name);
      return { as_yaml: schema.text };
    }),
    check_schema: read(({ as_yaml: text }: SchemaInput, { schema }) => verdict(schema.check(text))),
  },
};

async function files({ admin, identity }: Request, names: readonly string[] | undefined) {
  const found = await admin.config.files({ showSecrets: hasRight(identity, 'admin') });
  return found.files
    .filter(({ path }) => names?.includes(path) ?? true)
    .map(({ path, content, managedBy }) => ({ filename: path, content, managed_by: managedBy }));
}

function apply({ admin, identity }: Request, input: ChangeInput): Promise<ConfigOutcome> {
  const { sections = [], ...options } = input;
  const changed = sections.map(({ filename, content = null }) => ({ path: filename, content }));
  return admin.config.apply({ ...options, files: changed, author: identity.name });
}

/** Invalid input is the answer of a check. Anything else means that it could not be made. */
async function verdict(check: Promise<object>): Promise<object> {
  try {
    return await check;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.status >= 500) throw error;
    if (['CONFIG_MISSING', 'CONFIG_LOCKED', 'FORBIDDEN'].includes(error.code)) throw error;
    return { error: error.message, field: error.field };
  }
}
