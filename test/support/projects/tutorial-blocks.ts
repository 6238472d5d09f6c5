/** Parses the tutorial's code blocks, and applies the edits that they describe. */
import assert from 'node:assert/strict';
import { codeBlocks, readPage } from '../manual/pages.ts';

export function readGuide(name: string): string {
  return readPage(`docs/guides/${name}`).text;
}

/** Returns the tutorial's steps in a created project, and the section that builds an application without the template. */
export function readTutorial(): { readonly created: string; readonly plain: string } {
  const [, created] = readGuide('tutorial.md').split(
    /^(?=## (?:Create the project|Install Tonearm)$)/m,
  );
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
  readonly line: number;
  /** The file that the block applies to, which is the last one named in the text before the block. */
  readonly file: string;
  readonly verb: string | undefined;
}

export interface SourceLine {
  readonly text: string;
  /** The number of the line in the Markdown, if it comes from a block. */
  readonly origin?: number;
}

export function blocksOf(markdown: string): readonly TutorialBlock[] {
  let file = '';
  return codeBlocks(markdown).map(({ introduction, language: kind, text, line }) => {
    const [, verb, named] =
      /(This is|Edit|end of|Replace|Create) `([\w/.]+)`/.exec(introduction) ?? [];
    file = named ?? file;
    return { kind, text, line, file, verb: kind === 'diff' ? 'Edit' : verb };
  });
}

export function linesOf(content: string): readonly SourceLine[] {
  return content.split('\n').map((text) => ({ text }));
}

/** Returns the new content of the block's file. `read` returns its current content. */
export function edited(block: TutorialBlock, read: () => string): string {
  return editedLines(block, () => linesOf(read()))
    .map(({ text }) => text)
    .join('\n');
}

export function editedLines(
  block: TutorialBlock,
  read: () => readonly SourceLine[],
): readonly SourceLine[] {
  const lines = block.text.split('\n').map((text, at) => ({ text, origin: block.line + at }));
  if (block.verb === 'This is') {
    const actual = read().map(({ text }) => text);
    assert.equal(block.text, actual.join('\n'), `${block.file} is not as the page shows it`);
    return lines;
  }
  if (block.verb === 'end of') return [...read(), ...lines];
  if (block.verb !== 'Edit') return lines;
  const without = (sign: string): readonly SourceLine[] =>
    lines
      .slice(0, -1)
      .filter(({ text }) => !text.startsWith(sign))
      .map(({ text, origin }) => ({ text: text.slice(1), origin }));
  const [current, before] = [read(), without('+')];
  const start = current.findIndex((_, from) =>
    before.every(({ text }, at) => current[from + at]?.text === text),
  );
  assert.ok(start !== -1, `${block.file} has no ${before.map(({ text }) => text).join('\n')}`);
  return current.toSpliced(start, before.length, ...without('-'));
}
