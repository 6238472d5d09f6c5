/** The response to an HTTP request. It stands in for `Response`, whose first use loads all of `fetch`. */
import type { IncomingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import { bodyOf } from '@tonearm/runtime/internal/foundation';

export class Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** A caller reads either this stream, or the whole body with the methods below, as often as it likes. */
  readonly body: Readable;
  #bytes: Promise<Buffer> | undefined;

  constructor(status: number, headers: IncomingHttpHeaders, body: Readable) {
    this.status = status;
    this.headers = headers;
    this.body = body;
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  /** The media type without its parameters, or an empty string. */
  get type(): string {
    return this.headers['content-type']?.split(';')[0] ?? '';
  }

  bytes(): Promise<Buffer> {
    return (this.#bytes ??= bodyOf(this.body));
  }

  async text(): Promise<string> {
    return (await this.bytes()).toString();
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }
}
