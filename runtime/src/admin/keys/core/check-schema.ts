/**
 * Decides whether saved rows still mean the same. A field that is renamed with `storedAs` keeps its stored name, and one
 * that is added may be absent from a tuple, so neither needs a conversion.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import type { MigrationRecord } from '../../../sharding/core/migration-record.ts';
import { admitsFormat } from '../../../storage/core/spaces/altered-format.ts';
import { type FieldFormat, fieldTypes } from '../../../storage/core/spaces/field-types.ts';
import type { SpaceRestore } from './restore-rows.ts';

const REWRITING_STEP = /^(change-rows|(remake|rename|drop|use)-space) /;

/** Throws if the rows cannot be restored. Returns a warning for each migration that the saved rows have not been through. */
export function checkSchema(
  spaces: readonly SpaceRestore[],
  records: readonly MigrationRecord[],
  done: readonly string[],
): string[] {
  const open = records.find(({ state }) => state !== 'done');
  if (open !== undefined) throw refusal(`the migration "${open.name}" has not finished`);
  const later = records.filter(({ name }) => !done.includes(name));
  for (const one of spaces) {
    const cause = later.find((record) => hasRewritten(record, one));
    if (cause !== undefined)
      throw refusal(
        `the migration "${cause.name}" has worked on the rows of "${one.space.name}" since. Choose a time after ${cause.ended}, or name only other spaces with --space`,
      );
    requireFormat(one);
  }
  return later.map(
    ({ name }) =>
      `The migration "${name}" has run since. It is not repeated for the restored rows.`,
  );
}

/** A step counts even if it had nothing to do here, because the bucket may have been on another replica set then. */
function hasRewritten(
  { steps }: MigrationRecord,
  { space, present, saved }: SpaceRestore,
): boolean {
  const own = Object.keys(steps).filter(
    (step) => REWRITING_STEP.test(step) && step.includes(` ${JSON.stringify(space.name)}`),
  );
  // The saved rows of a renamed space are missing, because they were under its former name.
  return own.some((step) => present.rows + saved.rows > 0 || step.startsWith('rename-space'));
}

function requireFormat({
  space: { name, definition },
  saved: { fields, rows },
}: SpaceRestore): void {
  if (rows === 0) return;
  const isKnown = fields?.every(({ type }) => fieldTypes.some((known) => known === type)) === true;
  if (isKnown && admitsFormat(definition.format, fields as readonly FieldFormat[])) return;
  const show = (format: typeof fields | readonly FieldFormat[]): string =>
    (format ?? [])
      .map((field) => `${field.name} ${field.type}${field.isNullable ? '?' : ''}`)
      .join(', ');
  throw refusal(
    `the fields that "${name}" had (${show(fields)}) do not map to those that it has (${show(definition.format)})`,
  );
}

function refusal(reason: string): ClusterError {
  return new ClusterError('SCHEMA_CONFLICT', {
    message: `Nothing was restored, because ${reason}.`,
  });
}
