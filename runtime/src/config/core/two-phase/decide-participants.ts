/**
 * Decides which instances must prepare a change of the cluster config in its two-phase commit.
 *
 * With a state provider, the provider ensures that only one of two concurrent changes commits, so the changes need not
 * share any participant. The enabled instances of the new config take part. Those that are known to be down may be left
 * out, but a majority of both the old and the new instances must remain, because the config's content is stored only on
 * instances. A change of the failover mode leaves nobody out, because an instance in the old mode could go on leading.
 *
 * The exception is a change that only replaces instances that lost their data. It must not wait for both majorities,
 * because one of the replacements may be the cluster's only failover coordinator. Either of these is enough for it:
 * - one old instance that stores buckets, and so has a disk on which to keep the config;
 * - any one old instance, and a majority of the new instances.
 *
 * Without a state provider, two changes exclude each other only because they share participants, each of which prepares
 * one change at a time. All enabled instances of both the old and the new config must therefore prepare, with two
 * exceptions:
 * - A change may leave out the instances that it expels, if a majority of the old instances prepares. Otherwise a lost
 *   instance could never be expelled. While one old instance takes part, a new instance counts in place of the expelled
 *   one whose address it has, because no other change can reach the expelled one there.
 * - A change by `tonearm repair` may leave out the instances that it disables. It needs no majority, because an
 *   administrator has declared those instances stopped.
 */
import type { Topology } from '../../../contract/cluster-config.ts';
import type { Change, Participant } from '../../../contract/two-phase.ts';
import { enabledParticipants } from '../read-sections.ts';
import { disableCommand, nameIn } from '../topology/names.ts';

/** The author of the changes that `tonearm repair` makes. Participants recognise a repair by it. */
export const REPAIR_AUTHOR = 'tonearm repair';

export interface ParticipantsQuestion {
  readonly previous: Topology;
  readonly next: Topology;
  readonly authority: Change['authority'];
  /** The UUIDs of instances that are known to be down, and may be left out. */
  readonly missing: readonly string[];
  readonly author?: string;
}

export type ParticipantsAnswer =
  | { readonly kind: 'participants'; readonly participants: readonly Participant[] }
  | { readonly kind: 'refused'; readonly reason: string };

export function decideParticipants(question: ParticipantsQuestion): ParticipantsAnswer {
  const after = enabledParticipants(question.next);
  if (after.length === 0) return refused('the new config has no enabled instance');
  const isMissing = (participant: Participant): boolean =>
    question.missing.includes(participant.uuid);

  if (question.authority === 'participants') {
    const participants = allOf(question.previous, question.next).filter((one) => !isMissing(one));
    const needed = findNeeded(question.previous, question.next, participants, question.author);
    if (needed.length === 0) return { kind: 'participants', participants };
    const silent = names(needed, question);
    // A repair needs every instance that it does not name, including those that this change would have left out.
    const others = enabledParticipants(question.previous).filter(isMissing);
    const all = [...new Set([...silent, ...names(others, question)])];
    return refused(
      `without a state provider every enabled instance must prepare, but ${silent.join(', ')} does not respond. Bring it ` +
        'back; if it is permanently lost, expel it first, which takes more than half of the enabled instances, or run ' +
        disableCommand(all),
    );
  }

  return decideWithProvider(question);
}

function decideWithProvider(question: ParticipantsQuestion): ParticipantsAnswer {
  const before = enabledParticipants(question.previous);
  const after = enabledParticipants(question.next);
  const isMissing = ({ uuid }: Participant): boolean => question.missing.includes(uuid);
  const joining = after.filter((one) => !before.some((old) => old.uuid === one.uuid));
  const absent = joining.filter(isMissing);
  if (absent.length > 0) {
    return refused(
      `${names(absent, question).join(', ')} joins in this change but is down, so it could not receive the config later`,
    );
  }
  const alive = after.filter((participant) => !isMissing(participant));
  if (alive.length === after.length) return { kind: 'participants', participants: after };
  const down = describeDown(names(after.filter(isMissing), question));
  if (before.length > 0 && question.previous.failover.mode !== question.next.failover.mode)
    return refused(`a change of the failover mode needs every enabled instance, but ${down}`);
  const hasMajority = alive.length * 2 > after.length;
  const kept = before.filter((old) => alive.some((one) => one.uuid === old.uuid));
  const isKept = hasMajority ? kept.length > 0 : kept.some((one) => isStorage(question.next, one));
  if (isKept && onlyReplaces(question)) return { kind: 'participants', participants: alive };
  if (!hasMajority) {
    return refused(
      `only ${alive.length} of ${after.length} enabled instances are up: no majority. ${down}`,
    );
  }
  if (kept.length * 2 <= before.length && before.length > 0) {
    return refused(
      `only ${kept.length} of ${before.length} instances of the current config are up: no majority`,
    );
  }
  return { kind: 'participants', participants: alive };
}

/** Says that instances are down, and how to get on without them. */
export function describeDown(down: readonly string[]): string {
  const [is, it] = down.length === 1 ? ['is', 'it'] : ['are', 'them'];
  return `${down.join(', ')} ${is} down. Start ${it}, or run ${disableCommand(down)}, and try again`;
}

/**
 * Returns whether the change only replaces instances: every replica set keeps the same instance names, but some of
 * those names get new UUIDs.
 */
function onlyReplaces({ previous, next }: ParticipantsQuestion): boolean {
  const namesIn = ({ servers }: Topology): string =>
    Object.values(servers)
      .flatMap((one) => (one === 'expelled' ? [] : [`${one.replicaset_uuid} ${one.alias}`]))
      .toSorted()
      .join('\n');
  const hasNew = Object.keys(next.servers).some((uuid) => previous.servers[uuid] === undefined);
  return hasNew && namesIn(previous) === namesIn(next);
}

function isStorage({ servers, replicasets }: Topology, { uuid }: Participant): boolean {
  const server = servers[uuid];
  return typeof server === 'object' && (replicasets[server.replicaset_uuid]?.weight ?? 0) > 0;
}

/**
 * For a change without a state provider, returns the instances that must take part but are missing from `participants`.
 */
export function findNeeded(
  previous: Topology,
  next: Topology,
  participants: readonly Participant[],
  author?: string,
): readonly Participant[] {
  const isLeftOut = ({ uuid }: Participant): boolean =>
    !participants.some((participant) => participant.uuid === uuid);
  if (author === REPAIR_AUTHOR) return enabledParticipants(next).filter(isLeftOut);
  const before = enabledParticipants(previous);
  const present = enabledParticipants(next).filter((one) => !isLeftOut(one));
  const absent = before.filter(isLeftOut);
  const vacant = absent.filter((old) => !present.some(({ httpUri }) => httpUri === old.httpUri));
  const hasMajority = absent.length < before.length && vacant.length * 2 < before.length;
  return allOf(previous, next)
    .filter(isLeftOut)
    .filter(({ uuid }) => !hasMajority || next.servers[uuid] !== 'expelled');
}

/**
 * Returns the enabled instances of both topologies, with those of `next` first. The coordinator sends `commit` to the
 * first participant alone, and waits for its response. An instance that the change expels must not come first, because
 * it exits after the commit and might never respond.
 */
function allOf(previous: Topology, next: Topology): readonly Participant[] {
  const after = enabledParticipants(next);
  const isGoing = ({ uuid }: Participant): boolean => !after.some((one) => one.uuid === uuid);
  return [...after, ...enabledParticipants(previous).filter(isGoing)];
}

function names(
  participants: readonly Participant[],
  { previous, next }: ParticipantsQuestion,
): readonly string[] {
  return participants.map(({ uuid }) => nameIn(next, previous)(uuid));
}

function refused(reason: string): ParticipantsAnswer {
  return { kind: 'refused', reason };
}
