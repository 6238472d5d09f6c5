/** Finds links to files and headings that do not exist. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { lineAt, type Page, proseOf, ROOT, readPage } from './pages.ts';

const MARKDOWN_LINK = /(?<=\]\(|^\[[^\]\n]+\]: |\b(?:src|href)=")(?!\w+:)[^)\s"]+/gm;
/** Messages, comments and charts name a page by its path from the root of the repository. */
const PAGE_PATH = /(?<![\w/])(?:docs\/[\w/.-]+|CHANGELOG|CONTRIBUTING)\.md(?:#[\w-]+)?/g;

const anchors = new Map<string, ReadonlySet<string>>();

export function brokenLinks({ name, text }: Page): readonly string[] {
  const prose = name.endsWith('.md') ? proseOf(text).replace(/`[^`\n]*`/g, '') : '';
  const find = (source: string, pattern: RegExp, folder: string): readonly string[] =>
    [...source.matchAll(pattern)].flatMap(({ 0: link, index }) => {
      const [file = '', anchor] = link.split('#');
      return exists(file === '' ? name : path.join(folder, file), anchor)
        ? []
        : `${name}:${lineAt(source, index)}: ${link} does not exist`;
    });
  return [
    ...new Set([...find(prose, MARKDOWN_LINK, path.dirname(name)), ...find(text, PAGE_PATH, '.')]),
  ];
}

function exists(file: string, anchor: string | undefined): boolean {
  if (!existsSync(path.join(ROOT, file))) return false;
  if (anchor === undefined || !file.endsWith('.md')) return true;
  const known = anchors.get(file) ?? anchorsOf(readPage(file).text);
  anchors.set(file, known);
  return known.has(anchor);
}

/** Derives anchors from headings as GitHub does, which numbers a repeated heading. */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const found = new Set<string>();
  for (const [, heading = ''] of proseOf(markdown).matchAll(/^#+ (.*)/gm)) {
    const slug = heading
      .toLowerCase()
      .replace(/\]\([^)]*\)|[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let count = 1; found.has(anchor); count++) anchor = `${slug}-${count}`;
    found.add(anchor);
  }
  return found;
}
