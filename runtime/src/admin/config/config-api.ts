/**
 * The admin operations that present the cluster config as a set of files, such as reading, editing and rolling back. If
 * a file is invalid, the operation rejects with a `ClusterError` whose `field` names that file.
 */
import type { PatchOptions } from '../../config/config-service.ts';
import type {
  ConfigDiff,
  ConfigFileSet,
  ConfigOutcome,
  ConfigRevision,
} from '../../contract/admin/config-files.ts';
import type { ConfigVersion } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';

export interface ChangeOptions
  extends Pick<PatchOptions, 'author' | 'authorize' | 'overridesOperator'> {
  readonly message?: string | undefined;
  /** The change is rejected with CONFIG_STALE_BASE unless this is the active config. */
  readonly base?: ConfigVersion | undefined;
  /** Validates on every instance and returns the diff, but changes nothing. */
  readonly dryRun?: boolean | undefined;
}

export interface FileChanges extends ChangeOptions {
  /** The files to write. A file whose `content` is null is removed. */
  readonly files: readonly { readonly path: string; readonly content: string | null }[];
  /** Also removes the files that are not listed, except those that the operator manages. */
  readonly prune?: boolean | undefined;
  /** A YAML map that replaces all of the application's sections before `files` are written. */
  readonly document?: string | undefined;
}

export interface RoleSchema {
  readonly role: string;
  readonly section: string;
  /** JSON Schema (draft 2020-12) of what may be written in the section. */
  readonly schema: Json;
}

export interface ConfigApi {
  /** Returns the application's files, without system sections. Default: the active version, with secrets masked. */
  files(options?: {
    readonly version?: number | undefined;
    readonly showSecrets?: boolean;
  }): Promise<ConfigFileSet>;
  apply(changes: FileChanges): Promise<ConfigOutcome>;
  /** Returns the config versions that the history still holds, newest first. */
  history(): Promise<readonly ConfigRevision[]>;
  /**
   * Returns the differences between two config versions. By default, `to` is the active version and `from` is the
   * version before `to`.
   */
  diff(range?: {
    readonly from?: number | undefined;
    readonly to?: number | undefined;
  }): Promise<ConfigDiff>;
  /** Commits the application's files of `version` as a new version. */
  rollback(version: number, options: ChangeOptions): Promise<ConfigOutcome>;
  /**
   * Makes instances fetch the latest config and apply it to their roles again. `instances` are UUIDs or names, and
   * default to all enabled instances. Returns the names of those instances.
   */
  forceReapply(instances?: readonly string[]): Promise<readonly string[]>;
  schemas(): readonly RoleSchema[];
}
