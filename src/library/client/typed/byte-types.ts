/** The types of a client without encodings, and of its transactions. */

import type { ClusterScan } from '../cluster-scan.js';
import type { ClusterWatch } from '../watch/cluster-watch.js';
import type { EncodedRowCalls } from './encoded-calls.js';
import type { TypedClientCalls } from './typed-client.js';
import type { TypedTransaction } from './typed-transaction.js';

export type ByteClient = EncodedRowCalls<Uint8Array, Uint8Array, ClusterScan, ClusterWatch> &
  TypedClientCalls<Uint8Array, Uint8Array>;
export type ByteTransaction = TypedTransaction<Uint8Array, Uint8Array>;
