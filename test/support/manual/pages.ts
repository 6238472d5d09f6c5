/** Reads the pages of the manual, and finds their code blocks. */
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';

export const ROOT = path.resolve(import.meta.dirname, '../../..');
/** The languages of the blocks that the compiler checks. */
export const SOURCE_LANGUAGES = ['ts', 'tsx', 'js', 'diff'];

export interface Page {
  /** The path from the root of the repository. */
  readonly name: string;
  readonly text: string;
}

export interface CodeBlock {
  readonly language: string;
  /** The code, without the indentation of a list item or the marks of a quotation. */
  readonly text: string;
  /** The number of the code's first line on the page. */
  readonly line: number;
  /** The text between the previous block and this one. */
  readonly introduction: string;
}

/** As in Markdown, a block that is never closed extends to the end of the page. */
const FENCED =
  /^([ \t>]*(?:[-*+] +|\d+\. +)?)(`{3,}|~{3,}) *([^\s`]*)[^\n`]*\n([^]*?)(?:^[ \t>]*\2[`~]* *$|(?![^]))/gm;

export function readPage(name: string): Page {
  return { name, text: readFileSync(path.join(ROOT, name), 'utf8') };
}

export function readPages(...patterns: readonly string[]): readonly Page[] {
  return patterns.flatMap((pattern) => {
    const names = globSync(pattern, { cwd: ROOT });
    if (names.length === 0) throw new Error(`No page matches ${pattern}.`);
    return names.toSorted().map(readPage);
  });
}

/** Returns the pages whose examples are complete enough to copy. The reference also shows excerpts and signatures. */
export function pagesWithExamples(): readonly Page[] {
  return readPages('README.md', 'docs/concepts/**/*.md', 'docs/guides/**/*.md');
}

export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}

export function codeBlocks(markdown: string): readonly CodeBlock[] {
  let end = 0;
  return [...markdown.matchAll(FENCED)].map((match) => {
    const [whole, margin = '', , language = '', code = ''] = match;
    const introduction = markdown.slice(end, match.index);
    end = match.index + whole.length;
    const text = code.replace(new RegExp(`^[ \t>]{0,${margin.length}}`, 'gm'), '');
    return { language, text, line: lineAt(markdown, match.index) + 1, introduction };
  });
}

/** Replaces code blocks with empty lines, so that the other lines keep their numbers. */
export function proseOf(markdown: string): string {
  return markdown.replace(FENCED, (block) => block.replace(/.+/g, ''));
}
