/** Decides what a lost transaction contains that may be merged, without looking at the surviving side's rows. */
import { decode } from '../../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import { isOwnSpace, rulesOf, type SpaceRules } from '../../../storage/core/spaces/own-spaces.ts';
import type { Integer } from '../../../storage/core/spaces/sequences.ts';
import {
  type BranchState,
  type Change,
  decodeMergeProgress,
  type Objection,
  PROGRESS_SPACE,
  type Progress,
} from './merge-spaces.ts';
import { isCause } from './receipt-rows.ts';
import { type DataRow, isData, type OtherRow, type WalTransaction } from './wal-rows.ts';

export interface LostChange extends Change {
  /** The id of the space on the lost side. */
  readonly spaceId: number;
}

export interface LostTransaction {
  readonly first: number;
  readonly next: number;
  readonly changes: readonly LostChange[];
  readonly sequences: readonly (readonly [name: string, value: Integer])[];
  readonly objection: Objection | undefined;
  /** If a merge on the lost side wrote this transaction, the progress that it made. */
  readonly copyOf: Progress | undefined;
  /** The state after this transaction. */
  readonly state: BranchState;
}

type SpaceUse = SpaceRules['onMerge'];

export function useOf(space: string): SpaceUse {
  return rulesOf(space).onMerge;
}

const BLOCKS: Readonly<Record<NonNullable<BranchState['blocked']>, Objection>> = {
  migration: {
    reason: 'schema-change',
    message: 'The lost side had started a migration, so its rows may have another meaning.',
    mayApply: false,
  },
  bucket: {
    reason: 'bucket-change',
    message:
      'The lost side had changed the state of a bucket, so its writes may belong to a transfer.',
    mayApply: false,
  },
  missing: {
    reason: 'unknown-history',
    message: 'Earlier rows of the lost side are missing, and this transaction may depend on them.',
    mayApply: true,
  },
};

const OF_REFERENCE: Objection = {
  reason: 'rejected',
  message:
    'A write to a reference space is not merged. Call its mutation again, unless the space has the write already.',
  mayApply: false,
};

const OF_STEPS: Objection = {
  reason: 'rejected',
  message:
    'This is one part of a mutation that spans keys, and is not merged without the others. Check the rows of all its keys.',
  mayApply: false,
};

const OF_ERASURE: Objection = {
  reason: 'rejected',
  message: 'The erasure of a key is not merged. Erase the key again.',
  mayApply: false,
};

const NO_BYTES = new Uint8Array();

export function readLost(
  transaction: WalTransaction,
  before: BranchState,
  nameOf: (spaceId: number) => string | undefined,
): LostTransaction {
  const reader = new LostReader(before, nameOf);
  for (const row of transaction.rows) {
    if (isData(row)) reader.data(row);
    else reader.other(row);
  }
  const { changes, sequences, copyOf, state } = reader;
  const { first, rows } = transaction;
  const place = { first, next: first + rows.length, sequences, copyOf, state };
  // The surviving side fetches its own copy of the reference spaces.
  if (reader.isReferenceCopy) return { ...place, changes: [], objection: undefined };
  const found = [state.blocked === null ? undefined : BLOCKS[state.blocked], ...reader.objections];
  if (reader.spansKeys && changes.length > 0) found.push(OF_STEPS);
  const objections = found.filter((one) => one !== undefined);
  const objection = objections.find(({ mayApply }) => !mayApply) ?? objections[0];
  return { ...place, changes, objection };
}

function isSkipped(use: SpaceUse, kind: DataRow['kind']): boolean {
  // A receipt expires on the surviving side by itself, and until then it keeps a retry from running again.
  return use === 'derived' || use === 'lock' || (use === 'receipt' && kind === 'delete');
}

class LostReader {
  readonly changes: LostChange[] = [];
  readonly sequences: [string, Integer][] = [];
  readonly objections: Objection[] = [];
  copyOf: Progress | undefined;
  state: BranchState;
  isReferenceCopy = false;
  spansKeys = false;
  readonly #nameOf: (spaceId: number) => string | undefined;

  constructor(state: BranchState, nameOf: (spaceId: number) => string | undefined) {
    this.state = state;
    this.#nameOf = nameOf;
  }

  data({ kind, space: spaceId, bytes }: DataRow): void {
    const space = this.#name(spaceId);
    const use = useOf(space);
    this.spansKeys ||= use === 'lock';
    if (space === PROGRESS_SPACE && kind === 'replace')
      this.copyOf = decodeMergeProgress(decode(bytes) as Tuple);
    if (use === 'erasure') this.objections.unshift(OF_ERASURE);
    if (use === 'reference') {
      this.isReferenceCopy = (decode(bytes) as Tuple)[2] === true;
      this.objections.push(OF_REFERENCE);
      return;
    }
    if (isSkipped(use, kind)) return;
    // A cause tells a restore where to cut the WALs at the time of the lost write, which has passed.
    if (isCause({ space, kind, bytes })) return;
    this.changes.push({ space, spaceId, kind, bytes });
    if (use === 'data' && spaceId in this.state.changed)
      this.#object(`The lost side had created, altered or truncated "${space}".`, true);
    else this.#system(space, use);
  }

  other(row: OtherRow): void {
    switch (row.kind) {
      case 'begin-term':
        return;
      case 'set-sequence':
        if (row.value !== null) this.sequences.push([row.name, row.value]);
        return;
      case 'create-sequence':
        this.#schema(row.kind, row.definition.name, -1);
        return;
      case 'drop-sequence':
        this.#schema(row.kind, row.name, -1);
        return;
      default:
        this.#space(row);
    }
  }

  #system(space: string, use: SpaceUse): void {
    if (use === 'migration' || use === 'local')
      this.#object(`The rows of "${space}" describe the lost side alone.`, false);
    if ((use === 'bucket' || use === 'migration') && this.state.blocked !== 'bucket')
      this.state = { ...this.state, blocked: use };
  }

  #space(
    row: Extract<OtherRow, { readonly space: number } | { readonly kind: 'create-space' }>,
  ): void {
    const id = row.kind === 'create-space' ? row.definition.id : row.space;
    let name = row.kind === 'create-space' ? row.definition.name : this.#name(id);
    if (row.kind === 'alter-space') ({ name } = row);
    if (!['create-index', 'drop-index', 'create-total', 'drop-total'].includes(row.kind))
      this.state = { ...this.state, changed: { ...this.state.changed, [id]: name } };
    if (!isOwnSpace(name)) this.#schema(row.kind, name, id);
  }

  #schema(kind: string, space: string, spaceId: number): void {
    this.changes.push({ space, spaceId, kind, bytes: NO_BYTES });
    this.#object(`A ${kind} of "${space}" cannot be merged. Repeat it if it is needed.`, false);
  }

  #object(message: string, mayApply: boolean): void {
    this.objections.push({ reason: 'schema-change', message, mayApply });
  }

  #name(spaceId: number): string {
    return this.state.changed[spaceId] ?? this.#nameOf(spaceId) ?? `#${spaceId}`;
  }
}
