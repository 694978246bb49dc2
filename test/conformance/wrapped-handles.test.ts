/** Tracing wrappers, dependency injectors and test doubles call the methods of a handle with another `this`. */

import { describe, expect, it } from 'vitest';
import type { Database } from '../../src/library/types/database.js';
import { ENCODINGS, type FormName, startClusterForm, startEmbedded } from './forms.js';

const FORMS: readonly FormName[] = ['one process', 'a shared handle', 'another member', 'a cluster'];

type Wrap = <T extends object>(handle: T) => T;
const WRAPPERS: Record<string, Wrap> = {
  'behind a proxy': (handle) => new Proxy(handle, {}),
  'as a prototype': <T extends object>(handle: T) => Object.create(handle) as T,
  frozen: (handle) => Object.freeze(handle),
};

describe.each(FORMS)('the handles of %s', (name) => {
  it.each(Object.entries(WRAPPERS))('work %s', async (_how, wrap) => {
    const form = await (name === 'a cluster' ? startClusterForm({ stores: [1] }) : startEmbedded(name));
    const use = async (): Promise<void> => {
      const db = wrap(form.db);
      await db.put('plain', 'x');
      await db.batch([{ type: 'put', key: 'other', value: 'y' }]);
      const rows = wrap(db.collection('rows', ENCODINGS)) as unknown as Database<string, number>;
      expect(await rows.get('a')).toBeUndefined();
      await rows.put('a', 1);
      await rows.batch([{ type: 'put', key: 'b', value: 2 }]);
      await rows.modify('a', (value) => value + 10);
      await rows.del('b');
      await rows.transaction(async (txn) => wrap(txn).put('c', ((await wrap(txn).get('a')) ?? 0) + 1));
      expect(await rows.getMany(['a', 'b', 'c'])).toEqual([11, undefined, 12]);
      await rows.clear();
      expect([await rows.count(), await db.count(), await db.has('plain')]).toEqual([0, 2, true]);
    };
    await form.settled(use());
  });
});
