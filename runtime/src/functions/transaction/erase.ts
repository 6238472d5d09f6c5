/** Adds `tx.erase` to the transaction of a mutation, and checks its list of spaces. */
import { ClusterError } from '../../foundation/errors.ts';
import type { DefinedSpace } from '../../roles/api/spaces/defined-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { refuseTotalWrite } from '../../storage/core/spaces/total-definition.ts';
import type { CallMeter } from './call-meter.ts';
import { type KeyedCall, KeyScope } from './key-scope.ts';
import { SpaceLayout } from './space-layout.ts';

export interface ErasingRun {
  readonly engine: MemoryTransaction;
  readonly call: KeyedCall;
  readonly meter: CallMeter;
  /** The name of the mutation job, if the run is one. */
  readonly job: string | undefined;
}

/** What mutations need of the service that erases keys. */
export interface TransactionEraser {
  /** Returns the number of rows that it has deleted. */
  erase(run: ErasingRun, spaces: readonly SpaceLayout[]): number;
  wasErased(engine: MemoryTransaction, call: Omit<KeyedCall, 'fn'>): boolean;
}

export function addErase(tx: Transaction, eraser: () => TransactionEraser, run: ErasingRun): void {
  tx.erase = (spaces) => {
    run.meter.beforeOperation();
    return eraser().erase(run, layoutsOf(run, spaces));
  };
}

function layoutsOf({ engine, call, meter }: ErasingRun, given: unknown): readonly SpaceLayout[] {
  if (!Array.isArray(given) || given.length === 0 || !given.every(isSpace)) {
    throw new ClusterError('ROLE_FAILED', {
      message: `tx.erase in ${call.fn} needs a list of one or more spaces from defineSpace, as in tx.erase([users, orders]).`,
    });
  }
  return [...new Map(given.map((space) => [space.name, space])).values()].map((space) => {
    const layout = SpaceLayout.of(engine, space);
    refuseTotalWrite(layout.stored.definition);
    const refusal = layout.refusal(engine);
    if (refusal !== undefined) throw meter.fail(refusal);
    if (layout.bucketField === undefined) {
      throw new ClusterError('WRONG_SHARDING_KEY', {
        message: `${call.fn} cannot erase its key from space "${layout.name}", which is not sharded. Leave that space out of tx.erase.`,
      });
    }
    // This throws unless the call's key can be the sharding key of the space.
    new KeyScope(call, layout);
    meter.opened(layout.marks);
    return layout;
  });
}

function isSpace(given: unknown): given is DefinedSpace {
  return typeof given === 'object' && given !== null && 'format' in given && 'indexes' in given;
}
