/** Shows the binary cells of a CSV file to `BinaryColumns`. */
import { BUCKET_ID, type SpaceShape } from '../fields.ts';
import { type BinaryColumns, originOf, type Survey } from './binary-columns.ts';
import { type Header, isErrorColumn, spaceCellOf } from './csv-header.ts';
import { type CsvRecord, type Dialect, RecordSplitter, unguard } from './csv-records.ts';
import type { SpaceFilter } from './space-filter.ts';

export interface SurveyedFile {
  readonly space: SpaceShape;
  readonly filter: SpaceFilter;
  readonly header: Header;
  readonly dialect: Dialect;
  /** Whether the header is the one that `tonearm export` writes. */
  readonly isExport: boolean;
}

/** The survey throws `CsvSyntaxError`. */
export function surveyCells(
  binaries: BinaryColumns,
  { space, filter, header, dialect, isExport }: SurveyedFile,
): Survey {
  const splitter = new RecordSplitter(dialect);
  const fields = header.columns.map((at) => space.fields[at ?? -1]);
  const columns = fields.flatMap((field, at) =>
    field?.type === 'varbinary' ? [{ at, name: field.name }] : [],
  );
  const bucket = fields.findIndex((field) => field?.name === BUCKET_ID);
  const isRejected = isErrorColumn(header.names[0]);
  const spaceOf = spaceCellOf(header);
  const add = ({ cells }: CsvRecord): void => {
    const hasBucket = /^\d+$/.test(cells[bucket] ?? '');
    for (const { at, name } of columns)
      binaries.add(name, unguard(cells[at] ?? ''), () =>
        originOf({ hasBucket, hasExportFields: isExport, isRejected }),
      );
  };
  return (chunk, isLast) => {
    const records: CsvRecord[] = [];
    splitter.push(chunk, isLast, records);
    for (const record of records)
      if (record.line > header.line && filter.matches(spaceOf(record))) add(record);
  };
}
