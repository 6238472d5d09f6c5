/** The argument of a `crud-storage` call that stands for a plain request. `fast-path/waiting-requests.ts` makes such calls. */
export class WaitingRequest {
  /** The storage's queue counts these bytes against its limit. */
  readonly frame: Uint8Array;
  hasRun = false;
  readonly #execute: () => void;

  constructor(frame: Uint8Array, execute: () => void) {
    this.frame = frame;
    this.#execute = execute;
  }

  run(): void {
    this.hasRun = true;
    this.#execute();
  }
}
