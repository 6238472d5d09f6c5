/**
 * The cluster cookie, which changes while the instance runs. Read both fields at each use, and cache what is derived
 * from a cookie by that cookie.
 */
export interface Keyring {
  /** To send and to sign with. */
  readonly current: string;
  /** To verify with: `current` first, and during a rotation the one before or after it. Replaced, never changed. */
  readonly accepted: readonly string[];
}

export class ClusterKeyring implements Keyring {
  current: string;
  accepted: readonly string[];

  constructor(current: string, others: readonly string[] = []) {
    this.current = current;
    this.accepted = [...new Set([current, ...others])];
  }

  replace(current: string, others: readonly string[]): void {
    this.current = current;
    this.accepted = [...new Set([current, ...others])];
  }
}

/** A plain string is a cookie that never changes. */
export function keyringOf(cookie: string | Keyring): Keyring {
  return typeof cookie === 'string' ? new ClusterKeyring(cookie) : cookie;
}
