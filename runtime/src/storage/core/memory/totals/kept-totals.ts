/** What the engine uses of a space's totals. A total is itself a space, so the type of a space is a parameter here. */
import type { PendingTotal } from '../../spaces/pending-index.ts';
import type { SpaceDefinition, TotalDefinition } from '../../spaces/space-definition.ts';

/** A group's tuple before and after a change. 0 means that there is none. */
export interface GroupChange<Space> {
  readonly space: Space;
  readonly from: number;
  readonly to: number;
}

interface RowFollower {
  change(from: number, to: number): void;
  hasRoomFor(bytes: Uint8Array, start: number): boolean;
}

/** `Total` implements and describes it. */
export interface KeptTotal<Space> extends RowFollower {
  readonly definition: TotalDefinition;
  readonly space: Space;
  alter(source: SpaceDefinition): void;
  visibleGroup(first: number, seen: number): number;
  journal(): readonly GroupChange<Space>[];
  endJournal(): void;
}

/** `SpaceTotals` implements and describes it. */
export interface KeptTotals<Space> extends RowFollower {
  readonly all: readonly KeptTotal<Space>[];
  find(name: string): KeptTotal<Space> | undefined;
  detach(total: KeptTotal<Space>): void;
  giveUp(build: PendingTotal): void;
  alter(before: SpaceDefinition, after: SpaceDefinition): void;
  discard(): void;
}
