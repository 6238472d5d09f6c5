/**
 * Creates the secret for hashes of keys before the first `tx.erase` needs it. Creating it changes the cluster config, which
 * may be impossible by then, because an instance is down.
 *
 * The first config that an instance commits has the secret. Any other cluster, such as one that the operator or an earlier
 * release has created, gets it once every instance is up and the config has been left alone for a while.
 */
import type { KeyDigests } from '../../../auth/key-digests.ts';
import type { ClusterConfig, Sections } from '../../../contract/cluster-config.ts';
import { isFrozen } from '../../../contract/recovery/site.ts';
import type { Capabilities } from '../../../contract/shared-capabilities.ts';
import type { Logger } from '../../../foundation/logger.ts';
import type { RoleDefinition } from '../../../roles/api/define-role.ts';
import type { BucketStorage } from '../../../sharding/buckets/bucket-storage.ts';

export interface EarlySecretOptions {
  readonly digests: () => Pick<KeyDigests, 'hasSecret' | 'ensureSecret' | 'withSecret'>;
  readonly roles: () => Iterable<RoleDefinition>;
  readonly config: () => ClusterConfig | undefined;
  readonly storage: () => Pick<BucketStorage, 'buckets'>;
  readonly areAllUp: () => boolean;
  readonly capabilities: Pick<Capabilities, 'isKnownToLack'>;
  readonly logger: Logger;
}

const QUIET_MS = 30_000;

export class EarlySecret {
  readonly #options: EarlySecretOptions;
  /** The config version at the last check, if nothing else was in the way then. */
  #quietVersion: number | undefined;

  constructor(options: EarlySecretOptions) {
    this.#options = options;
  }

  /** Returns the sections of a cluster's first config, with the secret if the application may erase keys. */
  addTo(sections: Sections): Sections {
    return this.#isWanted(sections) ? this.#options.digests().withSecret(sections) : sections;
  }

  /** The pause between the calls of `check`. */
  get intervalMs(): number {
    return this.#isMissing() ? QUIET_MS : Number.POSITIVE_INFINITY;
  }

  /** Runs on every storage's leader. It never rejects, because the next check repeats a failed attempt. */
  async check(): Promise<void> {
    const { config, digests, logger } = this.#options;
    const before = this.#quietVersion;
    this.#quietVersion =
      this.#isMissing() && this.#mayCommit() ? config()?.meta.version : undefined;
    if (before === undefined || before !== this.#quietVersion) return;
    await digests()
      .ensureSecret()
      .catch((error: unknown) => {
        logger.warn({ error }, 'the secret for erasures could not be created yet');
      });
  }

  #isMissing(): boolean {
    const { digests, config } = this.#options;
    return !digests().hasSecret && this.#isWanted(config()?.sections);
  }

  /** A standby gets its source's secret. */
  #isWanted(sections: Sections | undefined): boolean {
    return !isFrozen(sections) && [...this.#options.roles()].some(hasMutations);
  }

  /** Only the owner of the first bucket commits, so that leaders do not abort each other's changes. */
  #mayCommit(): boolean {
    const { storage, areAllUp, capabilities } = this.#options;
    const { buckets } = storage();
    const isFirst = buckets.isThere && buckets.isWritable(1);
    return isFirst && areAllUp() && !capabilities.isKnownToLack('safe-defaults');
  }
}

function hasMutations({ functions = {}, steps = {}, jobs = [] }: RoleDefinition): boolean {
  const all = [...Object.values(functions), ...Object.values(steps), ...jobs];
  return all.some(({ kind }) => kind === 'mutation');
}
