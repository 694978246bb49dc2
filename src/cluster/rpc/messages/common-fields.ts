/** The fields that several groups of calls share (docs/internals/formats/rpc.md). */

import { type Codec, int, optionalBytes, struct, text, u8 } from '../../../base/bytes/schema.js';
import { readSnapshot, writeSnapshot } from './kv-codec.js';
import type { ReadSnapshot } from './kv.js';
import type { StoreAddress } from './status.js';
import { readTransaction, writeTransaction } from './txn-codec.js';
import type { TransactionId } from './txn.js';

export const BOUNDS = { start: optionalBytes, end: optionalBytes };
export const RANGE = { family: u8, ...BOUNDS };
export const STORE_ADDRESS = struct<StoreAddress>({ storeId: int, address: text });
export const SNAPSHOT: Codec<ReadSnapshot> = { write: writeSnapshot, read: readSnapshot };
export const TRANSACTION: Codec<TransactionId> = { write: writeTransaction, read: readTransaction };
