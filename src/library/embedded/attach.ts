/** Attaches readers in worker threads. It adds encodings and collections to the engine's reader. */

import { checkNames } from '../../base/arguments/option-names.js';
import type { Env } from '../../base/env.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import { type AttachOptions, attachWith, type Reader as EngineReader } from '../../engine/threads/reader.js';
import { callFormat, collectionFormat, ENCODING_NAMES, plainOptions, ROOT_ROWS } from '../encoding/call-options.js';
import type { EncodingOptions, RowFormat } from '../encoding/row-format.js';
import type { MembersOf } from '../handles/backend.js';
import { EncodingGuards } from '../handles/encoding-guards.js';
import { ReadingView } from '../handles/row-view.js';
import { mustBePlain } from '../indexes/format/layout.js';
import type { Reader } from '../types/embedded.js';
import { EMBEDDED_BACKEND } from './embedded-backend.js';
import { EmbeddedRecords } from './record-store.js';

class ReaderView extends ReadingView<EngineReader> {
  private readonly guards: EncodingGuards;

  constructor(reader: EngineReader, format: RowFormat, guards: EncodingGuards) {
    super(reader, guards.guarded(format), EMBEDDED_BACKEND);
    this.guards = guards;
  }

  snapshot(): Snapshot {
    return this.rows.snapshot();
  }

  collection(name: string, options: EncodingOptions = {}): ReaderView {
    checkNames(options, ENCODING_NAMES);
    const format = collectionFormat(this.format, name, options);
    mustBePlain(this.rows, format.prefix, name);
    return new ReaderView(this.rows, format, this.guards);
  }
}

/** The handle that `attach` returns. */
class OpenReader extends ReaderView implements MembersOf<Reader> {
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
