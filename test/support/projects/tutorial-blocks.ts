/** Parses the tutorial's code blocks, and applies the edits that they describe. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';

const PAGE = path.resolve(import.meta.dirname, '../../../docs/guides/tutorial.md');

/** Returns the tutorial's two applications: the steps in a created project, and the section without a template. */
export function readTutorial(): { readonly created: string; readonly plain: string } {
  const page = readFileSync(PAGE, 'utf8');
  const [, created, plain] = page.split(/^(?=## (?:Create the project|Without the template)$)/m);
  assert.ok(created !== undefined && plain !== undefined, 'The tutorial lacks a section.');
  return { created, plain };
}

export interface TutorialBlock {
  /** The language of the block. */
  readonly kind: string;
  readonly text: string;
  /** The file that the block applies to, which is the last one named in the text before the block. */
  readonly file: string;
  readonly verb: string | undefined;
}

export function blocksOf(markdown: string): readonly TutorialBlock[] {
  let file = '';
  return [...markdown.matchAll(/([^]*?)^```(\w+)\n([^]*?)^```/gm)].map(
    ([, prose = '', kind = '', text = '']) => {
      const [, verb, named] = /(Edit|end of|Replace|Create) `([\w/.]+)`/.exec(prose) ?? [];
      file = named ?? file;
      return { kind, text, file, verb: kind === 'diff' ? 'Edit' : verb };
    },
  );
}

/** Returns the new content of the block's file. `read` returns its current content. */
export function edited({ verb, text, file }: TutorialBlock, read: () => string): string {
  if (verb === 'end of') return `${read()}\n${text}`;
  if (verb !== 'Edit') return text;
  const side = (dropped: RegExp): string => text.replace(dropped, '').replace(/^./gm, '');
  const [before, after] = [side(/^\+.*\n/gm), side(/^-.*\n/gm)];
  assert.ok(read().includes(before), `${file} has no ${before}`);
  return read().replace(before, () => after);
}
