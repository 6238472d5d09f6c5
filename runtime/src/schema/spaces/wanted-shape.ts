import { isDeclaredSpace, totalsOf } from '../../roles/api/spaces/define-space.ts';
import { RowView } from '../../roles/api/spaces/row-view.ts';
import { type SpaceOptions, type SpaceShape, shapeOfOptions } from './core/space-shape.ts';

/** Returns the shape that code asks for. That of a declared space includes its totals, constant defaults and renamed fields. */
export function wantedShape(options: SpaceOptions): SpaceShape {
  const shape = shapeOfOptions(
    options,
    totalsOf(options).map(({ stored }) => stored.options),
  );
  if (!isDeclaredSpace(options)) return shape;
  const view = RowView.of(options);
  const defaults = view.constantDefaults();
  const renames = [...view.fields, ...view.retired].flatMap(({ stored, name }) =>
    stored === name ? [] : [[stored, name] as const],
  );
  return {
    ...shape,
    ...(Object.keys(defaults).length > 0 && { defaults }),
    ...(renames.length > 0 && { renames }),
  };
}
