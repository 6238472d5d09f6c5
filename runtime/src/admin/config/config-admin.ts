import { z } from 'zod';
import { patchTo, versionOf } from '../../config/core/apply-patch.ts';
import { editFiles, restoreFiles, restoresAnything } from '../../config/core/edit-files.ts';
import { changedPaths, contentOf, isSystemFile, treeOf } from '../../config/core/file-tree.ts';
import { maskSections, originsOf, secretNames } from '../../config/core/secret-sections.ts';
import { replacedSections } from '../../config/user-sections.ts';
import type {
  ConfigDiff,
  ConfigFileSet,
  ConfigOutcome,
  ConfigRevision,
} from '../../contract/admin/config-files.ts';
import type { ClusterConfig, Sections } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { type InternalHandlers, mergeHandlers } from '../../net/peers.ts';
import { appliedHere } from '../../roles/applied-here.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { ChangeOptions, ConfigApi, FileChanges, RoleSchema } from './config-api.ts';
import { ConfigPeers, type ConfigPeersOptions } from './config-peers.ts';
import { ConfigVersions } from './config-versions.ts';
import { diffFiles } from './diff-files.ts';

interface Options extends ConfigPeersOptions {
  readonly roles: RoleHost;
}

/** The maximum length of a config change's message. It must match the limit that `changeSchema` enforces. */
const MESSAGE_LENGTH_MAX = 1000;

export class ConfigAdmin implements ConfigApi {
  readonly #options: Options;
  readonly #versions: ConfigVersions;
  readonly #peers: ConfigPeers;

  constructor(options: Options) {
    this.#options = options;
    this.#versions = new ConfigVersions(options);
    this.#peers = new ConfigPeers(options);
  }

  handlers(): InternalHandlers {
    return mergeHandlers(this.#versions.handlers(), this.#peers.handlers());
  }

  async files({
    version,
    showSecrets = false,
  }: Parameters<ConfigApi['files']>[0] = {}): Promise<ConfigFileSet> {
    const active = this.#active();
    const kept = version === undefined ? [active] : await this.#versions.list(active);
    const config = pick(kept, version ?? active.meta.version);
    const secret = showSecrets ? new Set<string>() : secretsSince(kept, config.meta.version);
    const origins = originsOf(config.sections);
    const files = [...treeOf(maskSections(config.sections, secret))]
      .filter(([, file]) => !isSystemFile(file))
      .map(([path, file]) => ({
        path,
        content: contentOf(file),
        managedBy: origins.get(file.section) ?? null,
        isMasked: secret.has(file.section),
      }));
    return { ...versionOf(config), files };
  }

  async apply({ files, prune, document, ...options }: FileChanges): Promise<ConfigOutcome> {
    const active = this.#active();
    const sections =
      document === undefined ? active.sections : replacedSections(active.sections, document);
    return this.#commit(active, editFiles(sections, files, prune), options);
  }

  async history(): Promise<readonly ConfigRevision[]> {
    const active = this.#active();
    const kept = await this.#versions.list(active);
    const present = treeOf(active.sections);
    const trees = new Map(kept.map(({ meta, sections }) => [meta.version, treeOf(sections)]));
    trees.set(0, treeOf({}));
    return kept.map(({ meta: { version, checksum, author, time, message } }) => {
      const [before, after] = [trees.get(version - 1), trees.get(version)];
      const files = before && after ? changedPaths(before, after) : null;
      const canRollBack =
        after !== undefined &&
        restoresAnything(active.sections, [present, after], secretsSince(kept, version));
      return { version, checksum, author, time, message, files, canRollBack };
    });
  }

  async diff(range: Parameters<ConfigApi['diff']>[0] = {}): Promise<ConfigDiff> {
    const active = this.#active();
    const { to = active.meta.version, from = to - 1 } = range;
    const kept = await this.#versions.list(active);
    const after = pick(kept, to);
    const before = from === 0 ? undefined : pick(kept, from);
    const changes = await diffFiles(before, after, secretsSince(kept, Math.min(from, to)));
    return { from, to, changes };
  }

  async rollback(version: number, options: ChangeOptions): Promise<ConfigOutcome> {
    const kept = await this.#versions.list(this.#active());
    const old = pick(kept, version);
    const active = this.#active();
    const sections = restoreFiles(active.sections, old.sections, secretsSince(kept, version));
    const message = options.message ?? `rollback to version ${version}`;
    return this.#commit(active, sections, { ...options, message });
  }

  async forceReapply(instances?: readonly string[]): Promise<readonly string[]> {
    return this.#peers.reapply(this.#active(), instances);
  }

  schemas(): readonly RoleSchema[] {
    return this.#options.roles.configSchemas().map(({ role, section, schema }) => ({
      role,
      section,
      schema: z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as Json,
    }));
  }

  async #commit(
    active: ClusterConfig,
    sections: Sections,
    { message = '', base = versionOf(active), dryRun, ...by }: ChangeOptions,
  ): Promise<ConfigOutcome> {
    if (message.length > MESSAGE_LENGTH_MAX) {
      const rule = `message: must have at most ${MESSAGE_LENGTH_MAX} characters`;
      throw new ClusterError('REQUEST_INVALID', { field: 'message', message: rule });
    }
    const { config } = this.#options;
    // If no file changes, an empty patch is used, which commits nothing. A computed patch might not be empty: the
    // config also stores each section's original YAML text, and the patch would drop any text that is out of date.
    // That would create a config version with no visible change.
    const isSame = changedPaths(treeOf(active.sections), treeOf(sections)).length === 0;
    const patch = isSame ? {} : patchTo(active.sections, sections);
    const diffTo = (next: ClusterConfig): ReturnType<typeof diffFiles> =>
      diffFiles(active, next, secretNames(active.sections, next.sections));
    if (dryRun === true) {
      const next = (await config.plan(patch, { ...by, message, base }))?.full;
      const unchecked = next === undefined ? [] : await this.#peers.check(next);
      const changes = await diffTo(next ?? active);
      return { ...versionOf(active), isApplied: false, changes, unchecked };
    }
    const { config: committed } = await config.patch(patch, { ...by, message, base });
    const changes = await diffTo(this.#active());
    await appliedHere(this.#options);
    const isApplied = committed.version !== active.meta.version;
    return { ...committed, isApplied, changes, unchecked: [] };
  }

  #active(): ClusterConfig {
    const { active } = this.#options.config;
    if (active === undefined) throw new ClusterError('CONFIG_MISSING');
    return active;
  }
}

function pick(kept: readonly ClusterConfig[], version: number): ClusterConfig {
  const config = kept.find(({ meta }) => meta.version === version);
  if (config !== undefined) return config;
  const versions = kept.map(({ meta }) => meta.version).join(', ');
  const message = `Config version ${version} is not in the history, which has ${versions}.`;
  throw new ClusterError('NOT_FOUND', { field: 'version', message });
}

/**
 * Returns the names of the config sections to mask when `version` is shown. These are the sections that come from a
 * Kubernetes Secret in that version or in any later one. Later versions count because a section that was moved into a
 * Secret may have held the same secret values before the move.
 */
function secretsSince(kept: readonly ClusterConfig[], version: number): ReadonlySet<string> {
  const since = kept.filter(({ meta }) => meta.version >= version);
  return secretNames(...since.map(({ sections }) => sections));
}
