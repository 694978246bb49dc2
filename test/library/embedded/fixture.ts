/** A database as programs open it, on a simulated machine. */

import { openDb } from '../../../src/library/embedded/open.js';
import type { Encoding } from '../../../src/library/encoding/encoding.js';
import type { RowFormat } from '../../../src/library/encoding/row-format.js';
import type { Db } from '../../../src/library/types/embedded.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv } from '../../engine/db-fixture.js';

export const newEnv = (): SimEnv => createDbEnv();

export const openBytes = (): Promise<Db> => openDb(newEnv(), '/db');

/** Keys are texts. */
export const openTexts = <V = unknown>(valueEncoding: Encoding = 'json'): Promise<Db<string, V>> =>
  openDb<string, V>(newEnv(), '/db', {
    keyEncoding: 'utf8',
    valueEncoding: valueEncoding as 'json',
  });

/** The prefix of a collection, which programs do not see. */
export const prefixOf = (collection: object): Uint8Array =>
  (collection as { readonly format: RowFormat }).format.prefix;
