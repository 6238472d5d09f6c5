/** The name server of a simulated network. */
import { isIP } from 'node:net';
import { type Host, isWithin, type Links, type Place, systemError } from './links.ts';

type Zone = (name: string) => readonly string[] | undefined;

/** The default timeout of the system resolver. */
const TIMEOUT_MS = 5000;

export class Dns {
  /** How long the server repeats an answer, even a negative one. CoreDNS commonly does so for 30 s. */
  cacheMs = 0;
  readonly #links: Links;
  readonly #records = new Map<string, readonly string[]>();
  readonly #zones: Zone[] = [(name) => this.#records.get(name)];
  readonly #cache = new Map<string, { readonly ips: readonly string[]; readonly atMs: number }>();
  readonly #outages = new Set<{ readonly place: Place }>();

  constructor(links: Links) {
    this.#links = links;
  }

  set(name: string, ips: readonly string[]): void {
    this.#records.set(name, ips);
  }

  delete(name: string): void {
    this.#records.delete(name);
  }

  addZone(zone: Zone): void {
    this.#zones.push(zone);
  }

  /** Makes the lookups from a place time out. Returns a function that ends the outage. */
  failFor(place: Place): () => void {
    const outage = { place };
    this.#outages.add(outage);
    return () => void this.#outages.delete(outage);
  }

  /** Resolves with one of the name's addresses, in the process that asks. */
  async lookup(from: Host, name: string): Promise<string> {
    if (isIP(name) !== 0) return name;
    if (name === 'localhost') return '127.0.0.1';
    const links = this.#links;
    const fails = [...this.#outages].some(({ place }) => isWithin(from, place));
    await links.time.current.clock.sleep(fails ? TIMEOUT_MS : links.latencyMs());
    const ips = fails ? [] : this.#answer(name.replace(/\.$/, ''));
    if (ips.length === 0) throw systemError('getaddrinfo', fails ? 'EAI_AGAIN' : 'ENOTFOUND', name);
    return links.random.pick(ips);
  }

  #answer(name: string): readonly string[] {
    const { nowMs } = this.#links.time;
    const cached = this.#cache.get(name);
    if (cached !== undefined && nowMs - cached.atMs < this.cacheMs) return cached.ips;
    const ips = this.#zones.flatMap((zone) => zone(name) ?? []);
    this.#cache.set(name, { ips, atMs: nowMs });
    return ips;
  }
}
