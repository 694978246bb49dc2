/** The test suite of keyv 5, all of it, on our adapter; and what of it is about stores under keyv 4. */

import * as vitest from 'vitest';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { loadPackage } from './packages.js';

type Part = (test: typeof vitest, keyv: unknown, store: () => KeyvNokv) => void;

interface Suite {
  readonly default: Part;
  readonly keyvApiTests: Part;
  readonly keyvNamespaceTest: Part;
  readonly keyvIteratorTests: Part;
}

const suite = await loadPackage<Suite>('@keyv/test-suite');
const directory = suiteDirectory();
const stores: KeyvNokv[] = [];

function store(): KeyvNokv {
  const made = new KeyvNokv(directory);
  stores.push(made);
  return made;
}

vitest.afterAll(async () => {
  for (const made of stores) await made.disconnect();
});

vitest.describe('keyv 5', async () => {
  const { default: Keyv } = await loadPackage<{ default: unknown }>('keyv');
  suite.default(vitest, Keyv, store);
  suite.keyvIteratorTests(vitest, Keyv, store);
});

// Without the tests of values, which are about the serializer of keyv 5.
vitest.describe('keyv 4', async () => {
  const { default: Keyv } = await loadPackage<{ default: unknown }>('keyv4');
  suite.keyvApiTests(vitest, Keyv, store);
  suite.keyvNamespaceTest(vitest, Keyv, store);
  suite.keyvIteratorTests(vitest, Keyv, store);
});
