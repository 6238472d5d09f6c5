/** Parses the tutorial's code blocks, and applies the edits that they describe. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';

export function readGuide(name: string): string {
  return readFileSync(path.resolve(import.meta.dirname, '../../../docs/guides', name), 'utf8');
}

/** Returns the tutorial's steps in a created project, and the section that builds an application without the template. */
export function readTutorial(): { readonly created: string; readonly plain: string } {
  const [, created] = readGuide('tutorial.md').split(/^(?=## (?:Create the project|Caveats)$)/m);
  const plain = readGuide('developing.md')
    .split(/^## /m)
    .find((section) => section.startsWith('Without the template'));
  assert.ok(created !== undefined && plain !== undefined, 'A guide lacks a section.');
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
