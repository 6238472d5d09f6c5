/** Buffers for the arguments of calls under way. They are used again, unless they have grown large, or are too many. */
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';

const FIRST_BYTES = 256;
/** Of one that is kept. */
export const BUFFER_BYTES_MAX = 64 * 1024;
export const BUFFERS_MAX = 1024;

export class ArgumentBuffers {
  readonly #free: MsgpackWriter[] = [];

  /** An empty one. */
  take(): MsgpackWriter {
    return this.#free.pop() ?? new MsgpackWriter(FIRST_BYTES);
  }

  giveBack(buffer: MsgpackWriter): void {
    if (buffer.bytes.length > BUFFER_BYTES_MAX || this.#free.length === BUFFERS_MAX) return;
    buffer.length = 0;
    this.#free.push(buffer);
  }
}
