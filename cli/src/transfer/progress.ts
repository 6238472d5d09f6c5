/**
 * Shows progress on stderr. A terminal gets one line that is rewritten, and other outputs get a new line periodically.
 */

const TERMINAL_MS = 200;
const LOG_MS = 5000;
const CLEAR_LINE = '\r\x1b[K';

export class Progress implements Disposable {
  readonly #label: string;
  readonly #startMs = performance.now();
  #shownMs = this.#startMs;
  #isOpen = false;

  constructor(label: string) {
    this.#label = label;
  }

  /**
   * Shows the number of rows done. `share` is the finished fraction from 0 to 1, or undefined if the total is unknown.
   */
  show(rows: number, share: number | undefined): void {
    const nowMs = performance.now();
    const { isTTY } = process.stderr;
    if (nowMs - this.#shownMs < (isTTY ? TERMINAL_MS : LOG_MS)) return;
    this.#shownMs = nowMs;
    const rate = Math.round((rows * 1000) / (nowMs - this.#startMs));
    const percent = share === undefined ? '' : ` (${Math.floor(100 * Math.min(share, 1))}%)`;
    const text = `${this.#label}: ${countRows(rows)}${percent}, ${countRows(rate)}/s`;
    process.stderr.write(isTTY ? `${CLEAR_LINE}${text}` : `${text}\n`);
    this.#isOpen = isTTY;
  }

  [Symbol.dispose](): void {
    if (this.#isOpen) process.stderr.write(CLEAR_LINE);
  }
}

/** `toLocaleString` would load locale data, which takes as long as importing thousands of rows. */
export function countRows(count: number): string {
  return `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${count === 1 ? 'row' : 'rows'}`;
}
