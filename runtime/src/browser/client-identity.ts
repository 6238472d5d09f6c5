/** The ID of a client and the numbers of its calls, by which storages order its mutations. */
export class ClientIdentity {
  /** The number of the latest call. */
  calls = 0;
  #id: string | undefined;

  /** It is drawn at first use. Cloudflare Workers forbid random values at the top level of a module, where pages connect. */
  get id(): string {
    this.#id ??= randomId();
    return this.#id;
  }
}

/** Browsers offer `crypto.randomUUID` only to pages that use HTTPS. */
export function randomId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
