/** Batches of a `Level`. They copy keys and values at once: callers of classic-level may use their buffers again. */

import { expiryOf } from '../../base/arguments/checks.js';
import type { BatchInput } from '../../base/arguments/types.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { BatchOperation } from '../../engine/batch.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { AbstractChainedBatch } from './abstract.js';
import type { Data } from './format.js';
import type { LevelWriteOptions } from './options.js';

export interface WriteOptions extends LevelWriteOptions {
  readonly ttlMs?: number;
  readonly expiresAt?: number;
}

export interface Operation extends WriteOptions {
  readonly type: 'put' | 'del';
  readonly key: Data;
  readonly value?: Data;
}

/** Converts an operation for the engine. `nowMs` serves to validate a `ttlMs`. @throws RangeError */
export function batchOperation(operation: Operation, nowMs: number): BatchOperation {
  const { type, key, value } = operation;
  const isPut = type === 'put';
  return {
    kind: isPut ? KIND_PUT : KIND_DELETE,
    family: FAMILY_DEFAULT,
    key: copyOf(key),
    value: isPut ? Buffer.from(value as Data) : EMPTY_BYTES,
    expiresAt: isPut ? expiryOf(operation, nowMs) : NO_EXPIRY,
    ttlMs: isPut ? operation.ttlMs : undefined,
    version: 0,
  };
}

/** Converts such an operation for `Db.batch`. */
export function inputOf({ kind, key, value, expiresAt, ttlMs }: BatchOperation): BatchInput {
  if (kind === KIND_DELETE) return { type: 'del', key };
  return { type: 'put', key, value, ...(ttlMs === undefined ? { expiresAt } : { ttlMs }) };
}

export const copyOf = (data: Data): Data => (typeof data === 'string' ? data : Buffer.from(data));

interface BatchWriter {
  _batch(operations: readonly Operation[], options: WriteOptions): Promise<void>;
}

export class ChainedBatch extends AbstractChainedBatch<BatchWriter, unknown, unknown> {
  #operations: Operation[] = [];

  constructor(level: BatchWriter) {
    // The type declarations omit the constructor arguments for implementations.
    super(...([level, { add: true }] as unknown as [BatchWriter]));
  }

  _add(operation: Operation): void {
    const { key, value = '' } = operation;
    this.#operations.push({ ...operation, key: copyOf(key), value: copyOf(value) });
  }

  _clear(): void {
    this.#operations = [];
  }

  _write(options: WriteOptions): Promise<void> {
    return this.db._batch(this.#operations, options);
  }
}
