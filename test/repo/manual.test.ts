/** Keeps the manual short, and about the current version. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { codeBlocks, lineAt, type Page, readPage, readPages } from '../support/manual/pages.ts';
import { blocksOf, edited, readTutorial } from '../support/projects/tutorial-blocks.ts';

const UPGRADES = 'docs/guides/upgrades.md';
const CONCEPTS = 'docs/concepts/*.md';

const WORD_LIMITS = [
  [
    "the newcomers' path",
    8000,
    ['README.md', 'docs/guides/tutorial.md', CONCEPTS, 'docs/guides/production.md'],
  ],
  ['the guides', 37_100, ['docs/guides/**/*.md']],
  ['all pages', 124_300, ['docs/**/*.md']],
] as const;

/** Counts as `wc -w` does, so code and diagrams count too. */
function wordsOf({ text }: Page): number {
  return text.match(/\S+/g)?.length ?? 0;
}

/** Finds the changelog's last release, and all before it. A bare `0.2` is usually a duration, so it counts only after a word like "version". */
function releasesIn(pages: readonly Page[]): readonly string[] {
  const last = /(?<=^## 0\.)\d+/m.exec(readPage('CHANGELOG.md').text) ?? assert.fail('no release');
  const minors = Array.from({ length: Number(last[0]) }, (_, at) => at + 1);
  const minor = String.raw`0\.(${minors.join('|')})`;
  const pattern = new RegExp(
    String.raw`(?<![\w.:/-])v?${minor}\.(\d+|x)\b(?!\.\d)|\b(Tonearm|versions?|releases?|since)\s${minor}\b(?!\.\w)`,
    'gi',
  );
  return pages.flatMap(({ name, text }) =>
    [...text.matchAll(pattern)].map(
      ({ 0: found, index }) => `${name}:${lineAt(text, index)}: ${found}`,
    ),
  );
}

describe('the manual', () => {
  for (const [part, limit, patterns] of WORD_LIMITS) {
    it(`has at most ${limit} words in ${part}`, () => {
      const words = readPages(...patterns).reduce((sum, page) => sum + wordsOf(page), 0);
      assert.ok(words <= limit, `There are ${words} words in ${patterns.join(', ')}.`);
    });
  }

  it('explains each concept with a diagram, in under 700 words', () => {
    for (const page of readPages(CONCEPTS)) {
      assert.ok(wordsOf(page) < 700, `${page.name} has ${wordsOf(page)} words.`);
      const hasMermaid = codeBlocks(page.text).some(({ language }) => language === 'mermaid');
      assert.ok(hasMermaid || page.text.includes('.svg)'), `${page.name} has no diagram.`);
    }
  });

  it("shows each of the template's files, as it is, before the tutorial changes it", () => {
    const known = new Set<string>();
    for (const block of blocksOf(readTutorial().created)) {
      const { file, verb } = block;
      if (verb === 'This is') edited(block, () => readPage(`cli/template/${file}`).text);
      if (verb === 'This is' || verb === 'Create') known.add(file);
      else if (verb !== undefined) assert.ok(known.has(file), `${file} is changed unseen.`);
    }
    assert.ok(known.has('schema.ts'));
  });

  it('names releases only in Upgrades and the changelog', () => {
    const text = 'It takes 0.2 s on 10.0.1.0.\nBefore 0.3.0.\nIn version 0.2, it failed.';
    assert.deepEqual(releasesIn([{ name: 'page', text }]), [
      'page:2: 0.3.0',
      'page:3: version 0.2',
    ]);
    const pages = readPages('README.md', 'docs/**/*.md').filter(({ name }) => name !== UPGRADES);
    assert.deepEqual(releasesIn(pages), []);
  });
});
