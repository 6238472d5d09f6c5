/** One round of the bank's clients. They contend for a few new wallets and names, and record every order. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@tonearm/runtime/client';
import type { SeededRandom } from '@tonearm/runtime/testing';
import { BUCKETS } from '../../../lifecycle/manifest.ts';
import type { Outcome } from '../../../linearizability/history.ts';
import { type Caller, outcomeOf } from '../clients/calls.ts';
import type { Run } from '../run.ts';
import { bucketOf, isCommitted } from './commits.ts';
import { isRead, type Order, type Seen, START } from './programs.ts';
import type { bank } from './role.ts';
import { type Books, nameOf, type Operation, textOf } from './serial.ts';
import { Surveys } from './surveys.ts';

interface Way {
  readonly isKeyed?: boolean;
  readonly isJob?: boolean;
}

export interface Sent extends Way, Pick<Operation, 'order' | 'sent'> {
  outcome: Operation['outcome'];
  result?: Operation['result'];
  ended?: number;
  /** By the wall clock, as is the time of a restore. */
  readonly sentMs: number;
  acknowledgedMs?: number;
}

const WALLETS = 4;
const NAMES = 2;
const KINDS = [
  'pay',
  'pay',
  'sweep',
  'sweep',
  'sweep',
  'trade',
  'audit',
  'rename',
  'rename',
] as const;
const REFUSALS = ['NO_FUNDS', 'NAME_TAKEN'];
/** Requests are much of a run's CPU time, so most orders are sent around the start of a fault. */
const PAUSE_MS = 4000;
const RUSH = { clients: 3, forMs: 45 };
/** An order that takes this long has met a fault, so its steps may not be applied yet. */
const SLOW_MS = 300;
const REPEATS = 2;
/** This share of the orders is followed by a `queryAll`, at some moment of the time that an order takes. */
const SURVEYS = { share: 0.75, withinMs: 60 };

export class Tellers {
  readonly sent: Sent[] = [];
  /** When transfers between replica sets were seen to commit. */
  readonly commitsMs: number[] = [];
  readonly surveys: Surveys;
  /** What an accepted loss of writes has left of the promises about this round's keys. */
  promised: 'everything' | 'balanced books' | 'nothing' = 'everything';
  readonly #run: Run;
  readonly #guard: (work: Promise<unknown>) => Promise<void>;
  readonly #random: SeededRandom;
  readonly #prefix: string;
  readonly #wallets: readonly string[];
  readonly #loops: Promise<void>[] = [];
  readonly #stopped: PromiseWithResolvers<void> = Promise.withResolvers();
  #callers: readonly Caller[] = [];
  #orders = 0;
  #ticks = 0;

  constructor(run: Run, round: number, guard: (work: Promise<unknown>) => Promise<void>) {
    this.#run = run;
    this.#guard = guard;
    this.#random = run.time.random('bank');
    this.#prefix = `r${round}-`;
    this.surveys = new Surveys(run, (books) => this.ownOf(books));
    this.#wallets = Array.from({ length: WALLETS }, (_, at) => this.#walletIn(at));
  }

  start(callers: readonly Caller[]): void {
    this.#callers = callers;
    this.#loops.push(this.#guard(this.#trickle()));
  }

  /** Keeps a few orders in flight for a moment, so that a fault meets them between their holds, commits and applies. */
  rush(): void {
    const { time } = this.#run;
    const untilMs = time.nowMs + RUSH.forMs;
    const client = async (): Promise<void> => {
      // An order that a fault fails at once must not be followed by hundreds.
      while (this.#callers.length > 0 && time.nowMs < untilMs)
        await Promise.all([this.#sendAny(), sleep(10)]);
    };
    for (let left = RUSH.clients; left > 0; left--) this.#loops.push(this.#guard(client()));
  }

  async stop(): Promise<void> {
    this.#callers = [];
    this.#stopped.resolve();
    while (this.#loops.length > 0) await Promise.all(this.#loops.splice(0));
  }

  /** Repeats every order of unknown outcome that has an idempotency key, and a few acknowledged ones. */
  async repeat(caller: Caller): Promise<void> {
    const keyed = this.sent.filter(({ isKeyed }) => isKeyed === true);
    const known = keyed.filter(({ outcome }) => outcome === 'acknowledged').slice(-10 * REPEATS);
    const chosen = keyed.filter(
      (one) =>
        one.outcome === 'unknown' ||
        (known.includes(one) && this.#random.chance(REPEATS / known.length)),
    );
    for (const one of chosen) await this.#repeat(caller, one);
  }

  /** Sends two audits that lock the same buckets in opposite orders. Resolves with whether both have succeeded. */
  async cross(caller: Caller): Promise<boolean> {
    const [a = '', b = '', c = '', d = ''] = this.#wallets;
    const orders = [this.#order('audit', [a, b, c, d]), this.#order('audit', [d, c, b, a])];
    const sent = await Promise.all(orders.map((order) => this.#send(caller, order)));
    return sent.every(({ outcome }) => outcome === 'acknowledged');
  }

  /** Resolves with whether the order has succeeded. */
  async send(caller: Caller, kind: 'audit' | 'sweep'): Promise<boolean> {
    return (await this.#send(caller, this.#order(kind))).outcome === 'acknowledged';
  }

  ownOf({ wallets, names, entries }: Books): Books {
    const isOwn = ({ key }: { key: string }): boolean => key.startsWith(this.#prefix);
    return {
      wallets: wallets.filter(isOwn),
      names: names.filter(isOwn),
      entries: entries.filter(isOwn),
    };
  }

  /** Each wallet has its own part of the buckets, so that they spread over the replica sets. */
  #walletIn(part: number): string {
    for (;;) {
      const key = `${this.#prefix}w${this.#random.integer(1000)}`;
      if (Math.ceil((bucketOf(key) * WALLETS) / BUCKETS) === part + 1) return key;
    }
  }

  async #trickle(): Promise<void> {
    while (this.#callers.length > 0) {
      await this.#sendAny();
      await Promise.race([sleep(2 * PAUSE_MS * this.#random.fraction()), this.#stopped.promise]);
    }
  }

  #order(kind: Order['kind'], wallets = this.#shuffled()): Order {
    const random = this.#random;
    const name = random.chance(0.75) ? `${this.#prefix}n${random.integer(NAMES)}` : null;
    const amount = random.integer(START) - START / 2;
    return { id: ++this.#orders, kind, home: wallets[0]!, wallets, amount, name };
  }

  #shuffled(): string[] {
    const left = [...this.#wallets];
    return this.#wallets.flatMap(() => left.splice(this.#random.integer(left.length), 1));
  }

  async #sendAny(): Promise<void> {
    const [random, callers] = [this.#random, this.#callers];
    const order = this.#order(random.pick(KINDS));
    // A dead job would need a person, and nothing rejects a sweep.
    const isJob = order.kind === 'sweep' && random.chance(0.25);
    const isKeyed = !isRead(order) && random.chance(0.5);
    if (random.chance(SURVEYS.share)) {
      const [reader, delayMs] = [random.pick(callers), SURVEYS.withinMs * random.fraction()];
      this.#loops.push(this.#guard(sleep(delayMs).then(() => this.#survey(reader))));
    }
    const one = await this.#send(random.pick(callers), order, { isJob, isKeyed });
    if (one.outcome === 'unknown' && isKeyed) await this.#repeat(random.pick(callers), one);
    if (isRead(order) || (Date.now() - one.sentMs < SLOW_MS && random.chance(0.95))) return;
    // Once the home shows the order, or its reply has come, no other key may lack it.
    const caller = random.pick(callers);
    for (const wallet of order.wallets.slice(one.result === undefined ? 0 : 1, 2))
      await this.#send(caller, this.#order('look', [wallet]));
  }

  async #send(caller: Caller, order: Order, way: Way = {}): Promise<Sent> {
    const one: Sent = {
      order,
      ...way,
      outcome: 'unknown',
      sent: ++this.#ticks,
      sentMs: Date.now(),
    };
    this.sent.push(one);
    const [outcome] = await Promise.all([this.#call(caller, one), this.#pursue(one)]);
    if (outcome.kind === 'answered' && outcome.answer !== undefined)
      this.#acknowledge(one, outcome.answer);
    else if (outcome.kind !== 'unknown') one.outcome = 'refused';
    this.#run.time.count(`${one.outcome} orders`);
    return one;
  }

  /** Races both kinds of query against the apply of a transfer. No client could learn of the commit in time, so this looks inside. */
  async #pursue(one: Sent): Promise<void> {
    const { kind, wallets } = one.order;
    const direct = this.#callers.find(({ name }) => name === 'direct');
    if (direct === undefined || one.isJob === true || !['pay', 'sweep'].includes(kind)) return;
    if (!(await isCommitted(this.#run, one.order))) return;
    one.ended ??= ++this.#ticks;
    this.commitsMs.push(Date.now());
    this.#run.reach('a query races the apply of a committed mutation');
    const look = this.#send(direct, this.#order('look', wallets.slice(1, 2)));
    this.#loops.push(this.#guard(look), this.#guard(this.#survey(direct)));
  }

  #survey(caller: Caller): Promise<void> {
    const committed = this.sent.filter(({ order, ended }) => ended !== undefined && !isRead(order));
    return this.surveys.take(
      caller,
      committed.map(({ order }) => order),
    );
  }

  async #repeat(caller: Caller, one: Sent): Promise<void> {
    const outcome = await this.#call(caller, one);
    if (outcome.kind !== 'answered' || this.promised !== 'everything') return;
    const { answer } = outcome;
    if (one.outcome === 'unknown') {
      if (answer !== undefined) this.#acknowledge(one, answer);
      return;
    }
    const [first, now] = [
      textOf(one.result ?? []),
      answer === undefined ? 'a rejection' : textOf(answer),
    ];
    assert.ok(
      now === first,
      `A repeat changed ${nameOf(one.order)}: it returned ${first} at first, and now ${now}.`,
    );
  }

  /** The answer is undefined if the bank itself has rejected the order. */
  #call(
    { client, timeoutMs }: Caller,
    { order, isJob, isKeyed }: Sent,
  ): Promise<Outcome<readonly Seen[] | undefined>> {
    const role = client.role<typeof bank>('bank');
    const options = {
      timeoutMs,
      ...(isKeyed === true && { idempotencyKey: `${this.#prefix}${order.id}` }),
    };
    const call: Promise<readonly Seen[]> =
      order.kind === 'look'
        ? role.look(order, options)
        : role[isJob === true ? 'enqueue' : 'execute'](order, options);
    return outcomeOf(
      call.catch((error: unknown) => {
        if (error instanceof ClusterError && REFUSALS.includes(error.code)) return undefined;
        throw error;
      }),
    );
  }

  #acknowledge(one: Sent, result: readonly Seen[]): void {
    one.outcome = 'acknowledged';
    one.acknowledgedMs = Date.now();
    if (one.isJob === true) return;
    one.result = result;
    one.ended ??= ++this.#ticks;
    if (one.order.kind !== 'audit' || this.promised === 'nothing') return;
    const sum = result.reduce((total, { balance }) => total + balance, 0);
    assert.ok(
      sum === WALLETS * START,
      `Money is not conserved: ${nameOf(one.order)} saw ${textOf(result)}.`,
    );
  }
}
