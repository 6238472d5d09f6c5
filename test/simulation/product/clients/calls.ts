/** Makes the calls on the contended keys, and records each in the history of its key. */
import { type Client, ClusterError } from '@tonearm/runtime/client';
import { DISRUPTIONS, EVOLVING, OVERLOADED, SCALING } from '../../../lifecycle/expected-errors.ts';
import type { Storage } from '../../../lifecycle/fixtures/accounts.ts';
import { lists, registers } from '../../../lifecycle/fixtures/contended.ts';
import { History, type Outcome } from '../../../linearizability/history.ts';
import type {
  ListAnswer,
  ListCall,
  RegisterAnswer,
  RegisterCall,
} from '../../../linearizability/models.ts';
import { isOneOf } from '../../../support/wait-until.ts';

/** What a client may get during a fault. An internal error is never among them. */
export const FAULT_ERRORS = [
  ...DISRUPTIONS,
  ...EVOLVING,
  /\b(DISK_FULL|STORAGE_FAILED|PROVIDER_UNAVAILABLE)\b/,
];
const EXPECTED = [...FAULT_ERRORS, ...SCALING, OVERLOADED];

export interface Caller {
  readonly name: string;
  readonly client: Client;
  readonly timeoutMs: number;
}

export interface Entry {
  readonly id: number;
  readonly value: number;
}

/** Turns a call's result into what the manual says about it: an error whose effect is `none` changed nothing. */
export async function outcomeOf<Answer>(call: Promise<Answer>): Promise<Outcome<Answer>> {
  try {
    return { kind: 'answered', answer: await call };
  } catch (error) {
    if (!(error instanceof ClusterError) || !isOneOf(EXPECTED, error)) throw error;
    return { kind: error.effect === 'none' ? 'refused' : 'unknown' };
  }
}

export function sendAppend(
  { client, timeoutMs }: Caller,
  entry: Entry,
  isKeyed: boolean,
): Promise<Outcome<number>> {
  const options = { timeoutMs, ...(isKeyed && { idempotencyKey: String(entry.value) }) };
  return outcomeOf(client.role<Storage>('storage').append(entry, options));
}

export class Calls {
  readonly registers: History<RegisterCall, RegisterAnswer>;
  readonly lists: History<ListCall, ListAnswer>;

  constructor(nowMs: () => number) {
    this.registers = new History(nowMs);
    this.lists = new History(nowMs);
  }

  async write(
    { name, client, timeoutMs }: Caller,
    entry: Entry,
    isCrud: boolean,
  ): Promise<boolean> {
    const end = this.registers.invoke(name, String(entry.id), {
      kind: 'write',
      value: entry.value,
    });
    const call = isCrud
      ? client.space(registers).replace(entry)
      : client.role<Storage>('storage').store(entry, { timeoutMs });
    const outcome = await outcomeOf(call.then(() => null));
    end(outcome);
    return outcome.kind === 'answered';
  }

  /** Resolves with whether the read has succeeded. */
  async readRegister(
    { name, client, timeoutMs }: Caller,
    id: number,
    isCrud: boolean,
  ): Promise<boolean> {
    const end = this.registers.invoke(name, String(id), { kind: 'read' });
    const call = isCrud
      ? client
          .space(registers)
          .get(id)
          .then((row) => row?.value)
      : client.role<Storage>('storage').load(id, { timeoutMs });
    const outcome = await outcomeOf(call.then((value) => value ?? null));
    end(outcome.kind === 'answered' ? outcome : { kind: 'refused' });
    return outcome.kind === 'answered';
  }

  async readList(
    { name, client, timeoutMs }: Caller,
    id: number,
    isCrud: boolean,
  ): Promise<readonly number[] | undefined> {
    const end = this.lists.invoke(name, String(id), { kind: 'list' });
    const outcome = await outcomeOf<readonly number[]>(
      isCrud
        ? client
            .space(lists)
            .get(id)
            .then((row) => row?.values ?? [])
        : client.role<Storage>('storage').list(id, { timeoutMs }),
    );
    end(outcome.kind === 'answered' ? outcome : { kind: 'refused' });
    return outcome.kind === 'answered' ? outcome.answer : undefined;
  }
}
