/** Writes rows as a Parquet file, one row group at a time. */
import { open } from 'node:fs/promises';
import { fileWriter, ParquetWriter, type SchemaElement } from 'hyparquet-writer';
import { offsetsOf } from '../pages.ts';
import { isNilAt } from './column-survey.ts';
import type { Column, Layout } from './space-survey.ts';

/** A row group is built in memory, and ends with the page that reaches one of these limits. */
const GROUP_CELLS = 200_000;
const GROUP_BYTES = 8 * 1024 * 1024;

export async function writeParquet(
  file: string,
  layout: Layout,
  pages: AsyncIterable<readonly Uint8Array[]>,
): Promise<void> {
  const { columns } = layout;
  const writer = new ParquetWriter({
    writer: fileWriter(file),
    schema: schemaOf(columns),
    statistics: false,
    createdBy: 'tonearm',
  });
  let group: Uint8Array[] = [];
  let bytes = 0;
  for await (const page of pages) {
    group.push(...page);
    for (const row of page) bytes += row.length;
    if (bytes < GROUP_BYTES && group.length * columns.length < GROUP_CELLS) continue;
    await writeGroup(writer, layout, group);
    [group, bytes] = [[], 0];
  }
  await writeGroup(writer, layout, group);
  writer.schema = schemaOf(columns.map(annotated));
  await writer.finish();
  await using written = await open(file, 'r+');
  await written.sync();
}

async function writeGroup(
  writer: ParquetWriter,
  layout: Layout,
  rows: readonly Uint8Array[],
): Promise<void> {
  if (rows.length === 0) return;
  const filled = layout.columns.map((column) => ({ column, data: [] as unknown[] }));
  for (const stored of rows) {
    const row = layout.normalize(stored);
    const offsets = offsetsOf(row, 0);
    for (const { column, data } of filled) {
      const start = offsets[column.at] ?? 0;
      const end = offsets[column.at + 1];
      data.push(end === undefined || isNilAt(row, start) ? null : column.convert(row, start, end));
    }
  }
  const columnData = filled.map(({ column: { name, type }, data }) => ({
    name,
    data,
    // The library's dictionaries take 0 and -0 for the same value.
    ...(type === 'DOUBLE' && { encoding: 'PLAIN' as const }),
  }));
  await writer.write({ columnData, rowGroupSize: rows.length });
}

function schemaOf(columns: readonly Column[]): SchemaElement[] {
  return [
    { name: 'root', num_children: columns.length },
    ...columns.map(({ name, element }) => ({
      ...element,
      name,
      repetition_type: 'OPTIONAL' as const,
    })),
  ];
}

function annotated(column: Column): Column {
  return { ...column, element: { ...column.element, ...column.annotation } };
}
