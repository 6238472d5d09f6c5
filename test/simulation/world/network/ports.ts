/** The bound ports of one protocol, on all hosts. */
import type { AddressInfo } from 'node:net';
import { type Host, type Owner, systemError } from './links.ts';

const EPHEMERAL_FIRST = 32_768;
const EPHEMERAL_COUNT = 28_000;

export class Ports<Bound> {
  readonly #bound = new Map<string, Bound>();
  #chosen = 0;

  ephemeral(): number {
    return EPHEMERAL_FIRST + (this.#chosen++ % EPHEMERAL_COUNT);
  }

  /** Port 0 chooses a free one. */
  bind(owner: Owner, wanted: number, bound: Bound): AddressInfo {
    const address = owner.host.ip;
    const port = wanted || this.ephemeral();
    if (this.#bound.has(`${address}:${port}`)) {
      if (wanted === 0) return this.bind(owner, 0, bound);
      throw systemError('bind', 'EADDRINUSE', `${address}:${port}`);
    }
    this.#bound.set(`${address}:${port}`, bound);
    return { address, port, family: 'IPv4' };
  }

  release({ address, port }: AddressInfo): void {
    this.#bound.delete(`${address}:${port}`);
  }

  find(from: Host, ip: string, port: number): Bound | undefined {
    const own = ip.startsWith('127.') ? this.#bound.get(`${from.ip}:${port}`) : undefined;
    return own ?? this.#bound.get(`${ip}:${port}`);
  }
}
