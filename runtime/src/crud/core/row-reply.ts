/** Writes the successful reply of a single-row `crud.*` function from a storage's row, without decoding that. */
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import { ReplyTemplate } from '../../net/core/iproto/reply-template.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { copyFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { EncodedTuple } from '../../storage/core/tuple-update.ts';
import { describeFormat, formatOf } from './fields.ts';
import type { RowTerms } from './row-terms.ts';

const NIL = Uint8Array.of(0xc0);
const NO_ROW: EncodedTuple = { bytes: NIL, start: 0, end: 0 };
/** The reply to a call with `noreturn`. */
const NOTHING = new ReplyTemplate(2, (out) => out.nil(), NIL);

/** All replies share this buffer, because each is written synchronously. */
const selected = new MsgpackWriter();

export class RowReply {
  /** It is undefined if no row is returned. */
  readonly #oneRow: ReplyTemplate | undefined;
  readonly #noRow: ReplyTemplate;
  readonly #fields: readonly number[] | undefined;

  constructor(
    space: SpaceDefinition,
    notNull: ReadonlySet<string> | undefined,
    { fields, noReturn }: Pick<RowTerms, 'fields' | 'noReturn'>,
  ) {
    const metadata = describeFormat(formatOf(space, fields), notNull);
    this.#oneRow = noReturn ? undefined : templateOf(metadata, 1);
    this.#noRow = noReturn ? NOTHING : templateOf(metadata, 0);
    this.#fields = fields;
  }

  write(
    out: MsgpackWriter,
    head: ReplyHead,
    schemaVersion: number,
    row: EncodedTuple | undefined,
  ): void {
    if (row === undefined || this.#oneRow === undefined)
      return this.#noRow.write(out, head, schemaVersion, NO_ROW);
    if (this.#fields === undefined) return this.#oneRow.write(out, head, schemaVersion, row);
    copyFields(selected, this.#fields, row);
    const { bytes, length } = selected;
    this.#oneRow.write(out, head, schemaVersion, { bytes, start: 0, end: length });
    selected.clear();
  }
}

/** Builds the template of `{ metadata, rows }` and a nil error. */
function templateOf(metadata: Value, rowCount: number): ReplyTemplate {
  return new ReplyTemplate(
    2,
    (out) => {
      out.mapHeader(2);
      out.text('metadata');
      out.value(metadata);
      out.text('rows');
      out.arrayHeader(rowCount);
    },
    NIL,
  );
}
