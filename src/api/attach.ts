/** Readers in other threads as programs see them: with encodings and collections. Without encodings every call is the engine's. */
import type { Env } from '../base/env.js';
import {
  BYTE_ROWS,
  callFormat,
  collectionFormat,
  ENCODING_NAMES,
  plainOptions,
} from '../encoding/call-options.js';
import type { Given } from '../encoding/encoding.js';
import type { EncodingOptions } from '../encoding/row-format.js';
import type { As, Asked, CallEncodings, TypedEncodings } from '../encoding/types.js';
import { checkNames, type ReadOptions } from '../engine/requests.js';
import type { DbHandle } from '../engine/shared/messages.js';
import {
  type AttachOptions,
  attachWith,
  type Reader as EngineReader,
} from '../engine/shared/reader.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import { ReadingView } from './row-view.js';
import type { Scan, ScanOptions } from './types.js';

/** The reads of a database or of a collection, in another thread. Each is as the database has it. */
export interface ReaderRows<K = Uint8Array, V = Uint8Array> {
  get(key: Given<K>, options?: ReadOptions): V | undefined;
  getMany(keys: readonly Given<K>[], options?: ReadOptions): (V | undefined)[];
  has(key: Given<K>, options?: ReadOptions): boolean;
  scan(options?: ScanOptions<K>): Scan<K, V>;
  snapshot(): Snapshot;
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ReaderRows<As<K, KE>, As<V, VE>>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ReaderRows<CK, CV>;
}

/** What `attach` gives. */
export interface Reader<K = Uint8Array, V = Uint8Array>
  extends ReaderRows<K, V>, Omit<EngineReader, keyof ReaderRows> {}

class ReaderView extends ReadingView<EngineReader> {
  snapshot(): Snapshot {
    return this.rows.snapshot();
  }

  collection(name: string, options: EncodingOptions = {}): ReaderView {
    checkNames(options, ENCODING_NAMES);
    return new ReaderView(this.rows, collectionFormat(this.format, name, options));
  }
}

class TypedReader extends ReaderView {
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

/** Gives a `Reader` with the types of the encodings. @throws as `attach` */
export function attachReader(
  env: Env,
  handle: DbHandle,
  options: AttachOptions & EncodingOptions,
): unknown {
  const format = callFormat(BYTE_ROWS, options);
  const reader = attachWith(env, handle, plainOptions(options));
  const view = new TypedReader(reader, format);
  return format.isPlain ? Object.assign(reader, { collection: view.collection.bind(view) }) : view;
}
