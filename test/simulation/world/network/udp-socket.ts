/** Stands in for `dgram.Socket`, as far as our adapters use it. */
import { EventEmitter } from 'node:events';
import type { AddressInfo } from 'node:net';
import { datagramDelays } from '../../../../runtime/src/test-doubles/simulated/simulated-datagrams.ts';
import type { Owner } from './links.ts';
import type { Ports } from './ports.ts';

/** The receive buffer of a paused process holds about this many datagrams. */
const WAITING_MAX = 256;

export class UdpSocket extends EventEmitter {
  readonly #owner: Owner;
  readonly #ports: Ports<UdpSocket>;
  #address: AddressInfo | undefined;
  #waiting = 0;

  constructor(owner: Owner, ports: Ports<UdpSocket>) {
    super();
    this.#owner = owner;
    this.#ports = ports;
    if (owner.process.isAlive) owner.sockets.add(this);
  }

  get #isOpen(): boolean {
    return this.#owner.sockets.has(this);
  }

  bind({ port }: { readonly port: number }, done: () => void): void {
    this.#owner.process.after(0, () => {
      try {
        this.#address = this.#ports.bind(this.#owner, port, this);
      } catch (error) {
        return void this.emit('error', error);
      }
      done();
    });
  }

  address(): AddressInfo {
    this.#address ??= this.#ports.bind(this.#owner, 0, this);
    return this.#address;
  }

  send(bytes: Uint8Array, port: number, ip: string, done?: (error: null) => void): void {
    if (!this.#isOpen) throw new Error('The socket is closed.');
    const { links, host } = this.#owner;
    const target = this.#ports.find(host, ip, port);
    if (target !== undefined && links.reaches(host, target.#owner.host)) {
      links.record(host, target.#owner.host, bytes);
      for (const delayMs of datagramDelays(links.random, links.faults))
        target.#receive(delayMs, Buffer.from(bytes), this.address());
    }
    done?.(null);
  }

  close(done?: () => void): void {
    this.abandon();
    if (done !== undefined) this.#owner.process.after(0, done);
  }

  abandon(): void {
    if (this.#owner.sockets.delete(this) && this.#address !== undefined)
      this.#ports.release(this.#address);
  }

  #receive(delayMs: number, bytes: Buffer, from: AddressInfo): void {
    if (this.#waiting >= WAITING_MAX) return;
    this.#waiting++;
    this.#owner.process.after(delayMs, () => {
      this.#waiting--;
      if (this.#isOpen) this.emit('message', bytes, from);
    });
  }
}
