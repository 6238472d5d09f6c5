/** Decides which followers a leader waits for before it logs the indexes that it has announced. */

/** A follower whose build has not advanced for this long is not waited for. */
const STALL_MS = 60_000;
/** A silent follower is waited for as long as it had been building, but at least this long. */
const SILENCE_MS = 5000;
/** A follower that has ignored this many announcements in a row runs 0.4.0 or earlier. */
const IGNORED_MAX = 5;

interface Follower {
  readonly share: number;
  readonly heardMs: number;
  readonly advancedMs: number;
  readonly ignored: number;
}

export class FollowerBuilds {
  readonly #beganMs: number;
  readonly #followers = new Map<string, Follower>();

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
  }

  /** Records a pull that is answered with the announcement. `share` is undefined if the pull reports no build. */
  told(uuid: string, share: number | undefined, nowMs: number): void {
    const before = this.#followers.get(uuid);
    this.#followers.set(uuid, {
      share: share ?? 0,
      heardMs: nowMs,
      advancedMs: before?.share === (share ?? 0) ? before.advancedMs : nowMs,
      ignored: share === undefined ? (before?.ignored ?? 0) + 1 : 0,
    });
  }

  /** Returns how much the slowest follower that is waited for has built, or 1 if there is none. */
  slowest(
    members: readonly { readonly uuid: string; readonly isInSync: boolean }[],
    nowMs: number,
  ): number {
    const untold = { share: 0, heardMs: this.#beganMs, advancedMs: this.#beganMs, ignored: 0 };
    const shares = members
      .flatMap(({ uuid, isInSync }) => this.#followers.get(uuid) ?? (isInSync ? untold : []))
      .filter(({ ignored, advancedMs }) => ignored < IGNORED_MAX && nowMs - advancedMs < STALL_MS)
      .filter(({ heardMs }) => nowMs - heardMs < Math.max(SILENCE_MS, heardMs - this.#beganMs))
      .map(({ share }) => share);
    return Math.min(1, ...shares);
  }
}
