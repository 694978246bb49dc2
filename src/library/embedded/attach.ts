/** The public type of readers in worker threads. It adds encodings and collections to the engine's reader. */

import { checkNames } from '../../base/arguments/option-names.js';
import type { Env } from '../../base/env.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { GetOptions, ReadOptions } from '../../engine/requests.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import { type AttachOptions, attachWith, type Reader as EngineReader } from '../../engine/threads/reader.js';
import { callFormat, collectionFormat, ENCODING_NAMES, plainOptions, ROOT_ROWS } from '../encoding/call-options.js';
import type { Given } from '../encoding/encoding.js';
import type { EncodingOptions, RowFormat } from '../encoding/row-format.js';
import type { As, Asked, CallEncodings, CollectionEncodings, TypedEncodings } from '../encoding/types.js';
import { EncodingGuards } from '../handles/encoding-guards.js';
import { ReadingView } from '../handles/row-view.js';
import { mustBePlain } from '../indexes/format/layout.js';
import type { Page } from '../queries/page-types.js';
import { EMBEDDED_BACKEND } from './embedded-backend.js';
import { EmbeddedRecords } from './record-store.js';
import type { PageOptions, Scan, ScanOptions } from './types.js';

/** The read methods of a database or collection in a worker thread. They behave like the same methods of `Db`. */
export interface ReaderRows<K = Uint8Array, V = Uint8Array> {
  get(key: Given<K>, options?: GetOptions): V | undefined;
  getMany(keys: readonly Given<K>[], options?: ReadOptions): (V | undefined)[];
  has(key: Given<K>, options?: ReadOptions): boolean;
  scan(options?: ScanOptions<K>): Scan<K, V>;
  page(options?: PageOptions<K>): Page<K, V>;
  snapshot(): Snapshot;
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ReaderRows<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): ReaderRows<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): ReaderRows<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ReaderRows<CK, CV>;
}

/**
 * The reader that `attach` returns. Each read sees every write that was acknowledged before it. Its calls take no
 * encodings of their own.
 *
 * Close unfinished scans and snapshots, because they pin files and memory. Those of a terminated thread are released
 * within a second on Linux, and elsewhere when the database closes.
 * @throws NOKV_CLOSED from every read once the database is closed or, on Linux, its thread has ended.
 */
export interface Reader<K = Uint8Array, V = Uint8Array>
  extends ReaderRows<K, V>, Omit<EngineReader, keyof ReaderRows> {}

class ReaderView extends ReadingView<EngineReader> {
  readonly #guards: EncodingGuards;

  constructor(reader: EngineReader, format: RowFormat, guards: EncodingGuards) {
    super(reader, guards.guarded(format), EMBEDDED_BACKEND);
    this.#guards = guards;
  }

  snapshot(): Snapshot {
    return this.rows.snapshot();
  }

  collection(name: string, options: EncodingOptions = {}): ReaderView {
    checkNames(options, ENCODING_NAMES);
    const format = collectionFormat(this.format, name, options);
    mustBePlain(this.rows, format.prefix, name);
    return new ReaderView(this.rows, format, this.#guards);
  }
}

/** The handle that `attach` returns. */
class OpenReader extends ReaderView {
  get workdir(): string {
    return this.rows.workdir;
  }

  close(): void {
    this.rows.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Implements `attach`, whose overloads give the result its `Reader` type. */
export function attachReader(env: Env, handle: DbHandle, options: AttachOptions & EncodingOptions): unknown {
  const format = callFormat(ROOT_ROWS, options);
  const reader = attachWith(env, handle, plainOptions(options));
  return new OpenReader(reader, format, new EncodingGuards(new EmbeddedRecords(reader)));
}
