/** Gives the events of a stream the rows that its consumer declares. */
import { ClusterError } from '../foundation/errors.ts';
import type { RowChange, UpgradeRow } from '../roles/api/define-stream.ts';
import { type DefinedSpace, isDeclaredSpace } from '../roles/api/spaces/define-space.ts';
import { RowView } from '../roles/api/spaces/row-view.ts';

type Row = Readonly<Record<string, unknown>>;

export interface DeclaredRows {
  readonly spaces: readonly DefinedSpace[];
  readonly upgrade?: UpgradeRow | undefined;
}

/** Throws SCHEMA_STALE if a row is not as it is declared, even after `upgrade`. */
export function declaredEvents(
  events: readonly RowChange<Row>[],
  { spaces, upgrade }: DeclaredRows,
): readonly RowChange<Row>[] {
  return events.map((event) => {
    const space = spaces.find(({ name }) => name === event.space);
    if (!isDeclaredSpace(space)) return event;
    const view = RowView.of(space);
    const before = event.before && declaredRow(view, event.before, upgrade);
    const after = event.after && declaredRow(view, event.after, upgrade);
    return { ...event, before, after } as RowChange<Row>;
  });
}

function declaredRow(view: RowView, stored: Row, upgrade: UpgradeRow | undefined): Row {
  try {
    return view.fromStored(stored, 'past');
  } catch (cause) {
    if (!(cause instanceof ClusterError)) throw cause;
    if (upgrade !== undefined)
      return view.fromStored(view.withStoredNames(upgrade(stored, view.name)), 'past');
    throw new ClusterError('SCHEMA_STALE', {
      message: `${cause.message} If the event was captured before a migration, convert its rows with the option "upgrade".`,
      cause,
    });
  }
}
