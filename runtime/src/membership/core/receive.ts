/**
 * Handles an incoming gossip packet: merges its entries, and responds to it or relays it.
 *
 * A response goes to the datagram's source address, which may be a relay. A packet is relayed at most once, and only to
 * a known instance, so it cannot circulate forever.
 */
import { agree } from './clock-vote.ts';
import { believed, type GossipEntry } from './entry.ts';
import type { GossipWork } from './gossip-work.ts';
import { decodePacket, encodePacket, type GossipPacket } from './packet.ts';

/** Returns why the packet was ignored, or undefined if it was accepted. */
export function receive(work: GossipWork, bytes: Uint8Array, from: string): string | undefined {
  const decoded = decodePacket(bytes);
  if (decoded.kind === 'refused') return decoded.reason;
  const { packet } = decoded;
  if (packet.cluster !== work.before.cluster) return 'it is from another cluster';
  if (packet.from.uri === work.before.self) return 'it is from this instance itself';
  work.sender = packet.from;
  const isForSelf = packet.to === undefined || packet.to.uri === work.before.self;
  if (!isForSelf) return passOn(work, packet);
  const better = packet.kind === 'sync' ? betterKnown(work, packet) : [];
  believeAll(work, packet);
  noteCorrection(work, packet);
  answer(work, packet, { from, better });
  return undefined;
}

function believeAll(work: GossipWork, packet: GossipPacket): void {
  if (!work.isAllowed(packet.from.uri)) return;
  work.believeFirstHand(packet.from);
  if (packet.to !== undefined) work.believe(packet.to);
  for (const entry of packet.entries) work.believe(entry);
}

function passOn(work: GossipWork, packet: GossipPacket): string | undefined {
  const { to, from, kind } = packet;
  if (to === undefined || packet.hops > 0) return 'it was relayed to the wrong instance';
  if (kind !== 'ping' && kind !== 'ack') return 'it is for another instance';
  if (!work.isAllowed(from.uri) || work.entryOf(to.uri) === undefined)
    return 'it asks to be relayed between unknown instances';
  believeAll(work, packet);
  const { bytes } = encodePacket({ ...packet, hops: 1 }, packet.entries);
  work.datagrams.push({ to: to.uri, bytes });
  return undefined;
}

function answer(
  work: GossipWork,
  packet: GossipPacket,
  options: { readonly from: string; readonly better: readonly GossipEntry[] },
): void {
  const { sequence } = packet;
  const sender = packet.from;
  const recipient = work.entryOf(sender.uri) ?? sender;
  const common = { to: options.from, sequence, recipient };
  switch (packet.kind) {
    case 'ping':
      return work.send({ ...common, kind: 'ack' });
    case 'sync':
      return work.send({ ...common, kind: 'synced', first: options.better });
    case 'ack':
      work.answered.push({ uri: sender.uri, sequence, wallMs: packet.wallMs });
      return noteAnswer(work, packet);
    case 'synced':
    case 'word':
      return undefined;
  }
}

/** Any packet ends a known difference of the clocks, because the next ping of its sender may be a whole round away. */
function noteCorrection(work: GossipWork, { from, wallMs }: GossipPacket): void {
  const heard = work.heard.get(from.uri);
  const clockDeltaMs = wallMs - work.moment.wallMs;
  if (heard !== undefined && !agree(heard.clockDeltaMs ?? 0, 0) && agree(clockDeltaMs, 0))
    work.heard.set(from.uri, { ...heard, clockDeltaMs });
}

function noteAnswer(work: GossipWork, { from, sequence, wallMs }: GossipPacket): void {
  const { pending } = work;
  if (pending?.uri !== from.uri || pending.sequence !== sequence) return;
  work.pending = undefined;
  const heard = work.heard.get(from.uri);
  // A stall or a jump of the local clock during the ping would pass for a difference.
  const isPrompt = agree(pending.sentWallMs, work.moment.wallMs);
  if (heard === undefined || !isPrompt) return;
  const middleMs = (pending.sentWallMs + work.moment.wallMs) / 2;
  work.heard.set(from.uri, { ...heard, clockDeltaMs: wallMs - middleMs });
}

/**
 * Returns the entries with which to answer a `sync` packet: first those of which this instance has a newer version than
 * the packet, then those that the packet lacks.
 */
function betterKnown(work: GossipWork, packet: GossipPacket): readonly GossipEntry[] {
  const said = new Map(packet.entries.map((entry) => [entry.uri, entry]));
  const entries = work.others(({ uri }) => uri !== packet.from.uri);
  const differs = (entry: GossipEntry): boolean => {
    const other = said.get(entry.uri);
    return other !== undefined && believed(other, entry) !== other;
  };
  const isUnsaid = ({ uri }: GossipEntry): boolean => !said.has(uri);
  return [...entries.filter(differs), ...entries.filter(isUnsaid)];
}
