/** Deliberate gossip bugs that the simulation must detect. They are injected into the datagram transport. */
import type { GossipEntry } from '../../../runtime/src/membership/core/entry.ts';
import {
  decodePacket,
  encodePacket,
  type GossipPacket,
} from '../../../runtime/src/membership/core/packet.ts';
import type { Datagrams } from '../../../runtime/src/net/datagrams.ts';

export type MembershipBug =
  /** An instance does not see rumors about itself, so it never refutes them. */
  | 'no-refutation'
  /** Rumors about an earlier incarnation are treated as current. */
  | 'old-incarnation'
  /** No indirect pings are sent through other members. */
  | 'no-helpers'
  /** Each host name is resolved only once, so a member that moves to another address becomes unreachable. */
  | 'keeps-addresses';

export interface BuggyOptions {
  readonly datagrams: Datagrams;
  readonly uri: string;
  readonly bug: MembershipBug | undefined;
  /** Returns the instance's current entry for a member. */
  readonly known: (uri: string) => GossipEntry | undefined;
}

export function withBug({ datagrams, uri, bug, known }: BuggyOptions): Datagrams {
  const changed = (bytes: Uint8Array): Uint8Array => {
    const packet = read(bytes);
    if (packet === undefined) return bytes;
    if (bug === 'no-refutation') return write(deaf(packet, uri));
    return bug === 'old-incarnation' ? write(credulous(packet, known)) : bytes;
  };
  return {
    send: async (to, bytes) => {
      const packet = read(bytes);
      const isForHelper =
        packet?.kind === 'ping' && packet.hops === 0 && (packet.to?.uri ?? to) !== to;
      if (bug !== 'no-helpers' || !isForHelper) await datagrams.send(to, bytes);
    },
    onDatagram: (listener) => {
      datagrams.onDatagram((bytes, from) => listener(changed(bytes), from));
    },
    forget: (to) => {
      if (bug !== 'keeps-addresses') datagrams.forget(to);
    },
    close: () => datagrams.close(),
  };
}

function read(bytes: Uint8Array): GossipPacket | undefined {
  const decoded = decodePacket(bytes);
  return decoded.kind === 'packet' ? decoded.packet : undefined;
}

function write(packet: GossipPacket): Uint8Array {
  return encodePacket(packet, packet.entries).bytes;
}

function deaf(packet: GossipPacket, uri: string): GossipPacket {
  const { to, entries } = packet;
  return {
    ...packet,
    to: to?.uri === uri ? { ...to, incarnation: 0 } : to,
    entries: entries.filter((entry) => entry.uri !== uri),
  };
}

function credulous(
  packet: GossipPacket,
  known: (uri: string) => GossipEntry | undefined,
): GossipPacket {
  const renewed = (entry: GossipEntry): GossipEntry => {
    // The bug raises an old incarnation number to the latest known one. The number 0 is left unchanged, because it is
    // not an old incarnation: it means that the sender has never heard from this member.
    const latest = entry.incarnation === 0 ? 0 : (known(entry.uri)?.incarnation ?? 0);
    const incarnation = Math.max(entry.incarnation, latest);
    return { ...entry, incarnation };
  };
  return { ...packet, from: renewed(packet.from), entries: packet.entries.map(renewed) };
}
