/** Runs the search by words of the docs in each form. One program writes, and another one searches. */

import { describe, expect, it } from 'vitest';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import { startClusterForm, startEmbedded } from '../../conformance/forms.js';
import { type Form, storedKey } from '../../library/indexes/fixture.js';
import { loadRecipe } from './recipe.js';

interface Recipe {
  articles: DefinedCollection<string, unknown>;
  save(article: { id: string; title: string; body: string; createdAt: Date }): Promise<void>;
  search(query: string, cursor?: string): Promise<{ rows: { key: string }[]; cursor?: string }>;
}

async function programsOf({ db, other }: Form) {
  const load = (own: Database) => loadRecipe<Recipe>('word-search', own, ['articles', 'save', 'search']);
  const [reader, writer] = [await load(db), await load(other)];
  let serial = 0;
  /** Returns the ids on each page of the results. */
  async function pagesOf(query: string): Promise<string[][]> {
    const pages: string[][] = [];
    let cursor: string | undefined;
    do {
      const page = await reader.search(query, cursor);
      pages.push(page.rows.map(({ key }) => key));
      cursor = page.cursor;
    } while (cursor !== undefined);
    return pages;
  }
  return {
    pagesOf,
    idsOf: async (query: string) => (await pagesOf(query)).flat(),
    save: (id: string, body: string, title = '') => writer.save({ id, title, body, createdAt: new Date(++serial) }),
    del: (id: string) => writer.articles.del(id),
  };
}

const cuts = ['\0r', '\0z'].map((part) => storedKey(['articles', part]));

describe.each([
  ['one process', () => startEmbedded('one process')],
  ['several processes', () => startEmbedded('another member')],
  ['a cluster', () => startClusterForm({ cuts, tickMs: 500 })],
] as const)('in %s', (_name, start) => {
  const scenario = (run: (programs: Awaited<ReturnType<typeof programsOf>>) => Promise<void>) => async () => {
    const form: Form = await start();
    await form.settled(programsOf(form).then(run));
  };

  it(
    'finds the articles with all words, and follows edits and deletes',
    scenario(async ({ save, del, idsOf }) => {
      await save('a', 'sugar, eggs and more eggs', 'Cake');
      await save('b', 'salt and eggs', 'Omelette');
      expect(await idsOf('eggs')).toEqual(['b', 'a']);
      expect(await idsOf('cake eggs')).toEqual(['a']);
      expect(await idsOf('sugar salt')).toEqual([]);
      await save('a', 'salt and flour', 'Bread');
      expect([await idsOf('sugar'), await idsOf('salt and')]).toEqual([[], ['a', 'b']]);
      await del('b');
      expect(await idsOf('salt')).toEqual(['a']);
    }),
  );

  it(
    'treats every query as words, in any script and of any length',
    scenario(async ({ save, idsOf }) => {
      const long = '𐐷'.repeat(5000);
      await save('a', `Crème İzmir ПРИВЕТ किताब ﬁn __proto__ ${long}`);
      await save('empty', '?!');
      for (const query of ['CREME', 'cre\u0300me', 'izmir', 'привет', 'किताब', 'fin', '"fin"* (proto)', long]) {
        expect(await idsOf(query), query.slice(0, 20)).toEqual(['a']);
      }
      for (const query of ['', ' ', '.*', '\0', '\ud800', 'crem', 'कताब', 'constructor', 'x'.repeat(100_000)]) {
        expect(await idsOf(query), query.slice(0, 20)).toEqual([]);
      }
    }),
  );

  it(
    'finds a word in capitals, even if its letters have several lower-case forms',
    scenario(async ({ save, idsOf }) => {
      await save('a', 'Straße kapı ΟΔΟΣ:ΑΘΗΝΑΣ');
      for (const query of ['STRASSE', 'straße', 'STRAẞE', 'KAPI', 'οδός', 'ΟΔΟΣ']) {
        expect(await idsOf(query), query).toEqual(['a']);
      }
    }),
  );

  it(
    'refuses an article with too many words, and keeps its earlier text',
    scenario(async ({ save, idsOf }) => {
      const words = (count: number) => Array.from({ length: count }, (_, i) => `w${i}`).join(' ');
      await save('a', words(1000));
      await expect(save('a', words(1001))).rejects.toThrow(/1,?000/);
      expect([await idsOf('w999 w0'), await idsOf('w1000')]).toEqual([['a'], []]);
    }),
  );

  it(
    'pages through the results, and bounds the work of each page',
    scenario(async ({ save, pagesOf }) => {
      const ids = Array.from({ length: 1050 }, (_, i) => `a${i}`);
      await Promise.all(ids.map((id, i) => save(id, i < 30 ? 'common rare' : 'common')));
      const matches = ids.slice(0, 30).reverse();
      expect(await pagesOf('rare common')).toEqual([[], matches.slice(0, 20), matches.slice(20)]);
    }),
  );
});
