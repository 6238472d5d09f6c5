/**
 * Surrounds a `queryAll` with the guard of its browser API, for one user or for all who share a run.
 *
 * The guard reads the rows of one sharding key, so it runs as a keyed query, once for all users who have the same key. If it
 * ran with every part instead, a replica set that lacks a row could not tell whether another one has it.
 *
 * One user is checked before the read, so that an outsider cannot cause a scan. All are checked after it, so that nobody
 * gets a result with a write that followed their removal.
 */
import { promised } from '../../foundation/async/completion.ts';
import { textOfBytes } from '../../foundation/node/native-bytes.ts';
import { exposuresOf } from '../../roles/api/exposures.ts';
import { type CallKey, callKeyOf } from '../core/call-key.ts';
import { endUserOf } from '../core/end-user.ts';
import { encodeValue, readInput } from '../core/function-values.ts';
import { asStamped, guardName, type StampedResult } from '../core/messages.ts';
import { waitForCode } from '../core/versions/other-version.ts';
import { guardFingerprint } from '../storage/access-guards.ts';
import type { PlannedCall } from './call-plan.ts';
import { encodedInput } from './function-call.ts';
import { KeyedCall, type KeyedServices } from './keyed-call.ts';

/** The users whose guards read the same key. */
interface Party {
  readonly key: CallKey;
  readonly users: string[];
}

const CHECKS_AT_ONCE = 32;

export class GuardedRead {
  readonly #planned: PlannedCall;
  readonly #services: KeyedServices;
  readonly #users: readonly string[];
  readonly #deadlineMs: number;
  /** The spaces that the guards have read. */
  readonly #spaces = new Set<string>();

  /** The guard's refusal is thrown only if there is one user. */
  constructor(planned: PlannedCall, users: readonly string[], services: KeyedServices) {
    this.#planned = planned;
    this.#users = users;
    this.#services = services;
    this.#deadlineMs = services.clock.monotonicMs() + planned.timeoutMs;
  }

  /** Throws at once if the input is invalid. */
  run(read: (planned: PlannedCall) => Promise<StampedResult>): Promise<StampedResult> {
    return this.#run(this.#parties(), read);
  }

  async #run(
    parties: readonly Party[],
    read: (planned: PlannedCall) => Promise<StampedResult>,
  ): Promise<StampedResult> {
    const reader = await this.#firstAdmitted(parties);
    if (reader === undefined)
      return { result: new Uint8Array(), admitted: this.#users.map(() => false) };
    const call = { ...this.#planned.call, user: reader.user };
    const reply = await read({ ...this.#planned, call, timeoutMs: this.#leftMs() });
    const served = reply.isShareable === true ? parties : [{ ...reader, users: [reader.user] }];
    const admitted = await this.#allAdmitted(served);
    return {
      ...reply,
      spaces: [...this.#spaces.union(new Set(reply.spaces))],
      admitted: this.#users.map((user) => admitted.has(user)),
    };
  }

  #parties(): readonly Party[] {
    const { call, plan, timeoutMs } = this.#planned;
    const exposure = exposuresOf(plan.definition, plan.full).find(
      (one) => one.api === call.rule?.api && guardFingerprint(one) === call.rule.guard,
    );
    // A hot reload has replaced the rule under which a watch was opened.
    if (exposure === undefined) throw waitForCode(plan.full, 'has another guard');
    const { guardBy = (_input, { sub }): string => sub } = exposure;
    const bytes = encodedInput(call);
    const parties = new Map<string, Party>();
    plan.ofApplication(timeoutMs, () => {
      const input = readInput(plan.definition.input, bytes);
      for (const user of this.#users) {
        const given = guardBy(input as never, { sub: endUserOf(user) ?? '' });
        const key = callKeyOf(given, `the guard of ${plan.full}`);
        const id = textOfBytes(encodeValue(key, 'input'));
        const party = parties.get(id) ?? { key, users: [] };
        party.users.push(user);
        parties.set(id, party);
      }
    });
    return [...parties.values()];
  }

  async #firstAdmitted(
    parties: readonly Party[],
  ): Promise<{ readonly key: CallKey; readonly user: string } | undefined> {
    for (const { key, users } of parties)
      for (const user of users)
        if ((await this.#admitted({ key, users: [user] })).length > 0) return { key, user };
    return undefined;
  }

  async #allAdmitted(parties: readonly Party[]): Promise<ReadonlySet<string>> {
    const admitted = new Set<string>();
    const unchecked = [...parties];
    const work = async (): Promise<void> => {
      for (let party = unchecked.pop(); party !== undefined; party = unchecked.pop())
        for (const user of await this.#admitted(party)) admitted.add(user);
    };
    await Promise.all(Array.from(parties.slice(0, CHECKS_AT_ONCE), work)).finally(() =>
      unchecked.splice(0),
    );
    return admitted;
  }

  async #admitted({ key, users }: Party): Promise<readonly string[]> {
    const { call, plan } = this.#planned;
    const [user] = users;
    if (user === undefined) return [];
    const clients = this.#users.length > 1 ? { clients: [], users } : call.clients && [];
    const check = { call: { ...call, user, key, clients }, fn: guardName(plan.name) };
    const planned = { ...this.#planned, ...check, timeoutMs: this.#leftMs() };
    const { admitted = [true], spaces = [] } = asStamped(
      await promised((done) => new KeyedCall(planned, this.#services).send(done)),
    );
    for (const space of spaces) this.#spaces.add(space);
    // The storage has had no time for the guards of these users.
    const later = await this.#admitted({ key, users: users.slice(admitted.length) });
    return [...users.filter((_, at) => admitted[at] === true), ...later];
  }

  /** No caller waits for a watch's run, so each of its stages has the whole timeout. */
  #leftMs(): number {
    const { call, timeoutMs } = this.#planned;
    if (call.clients !== undefined) return timeoutMs;
    return Math.max(1, Math.ceil(this.#deadlineMs - this.#services.clock.monotonicMs()));
  }
}
