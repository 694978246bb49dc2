/** Lets `ingest` and the commands, which have no handle, use the defined collections of a database of the engine. */

import type { Db as EngineDb } from '../../engine/db.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import { EncodingGuards } from '../handles/encoding-guards.js';
import { OpenCollections } from '../indexes/open-collections.js';
import { DbView } from './db-view.js';
import { EmbeddedRecords } from './record-store.js';
import { ByteTransaction } from './transaction.js';
import type { ViewedDb } from './viewed-db.js';

/**
 * Returns the `place` that the functions of indexes/tools/tools.ts take. The database begins the API's transactions
 * from then on.
 */
export function bytePlaceOf(
  db: EngineDb & { openCollections?: OpenCollections; encodingGuards?: EncodingGuards },
): DbView {
  db.openCollections ??= new OpenCollections();
  db.encodingGuards ??= new EncodingGuards(new EmbeddedRecords(db));
  db.parts.transactionClass = ByteTransaction;
  return new DbView(db as ViewedDb, BYTE_ROWS);
}
