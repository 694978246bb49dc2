/**
 * The call that runs commands at a region's leader, its result, and their wire format
 * (docs/internals/leader-execution.md). The RPC layer and the store do not interpret the commands. An evaluator that
 * the node has registered with its store does.
 */

import { KIB, MIB } from '../../../base/limits.js';
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import { CALL_EXECUTE, RESULT_EXECUTE } from './tags.js';

/** The id of the evaluator of Redis commands. An id is never reused. */
export const EVALUATOR_REDIS = 1;

/** The limit on the input of one call, in bytes. */
export const INPUT_BYTES_MAX = 4 * MIB;
/** The limit on the output that a log entry stores for one call, in bytes. */
export const STORED_OUTPUT_BYTES_MAX = 256 * KIB;

/**
 * Unless it is read-only, the call has a request id and takes effect at most once. Its request must name the region's
 * epoch version, because the evaluator may run only some of the commands: two attempts at the halves of a split region
 * could otherwise both run.
 */
export interface ExecuteCall {
  readonly kind: 'execute';
  readonly evaluator: number;
  /** Every attempt goes to the region that contains this key. */
  readonly key: Uint8Array;
  /** A read-only call is served like a get: it needs no timestamp and no log entry, and it cannot write. */
  readonly isReadOnly: boolean;
  readonly input: Uint8Array;
}

export interface ExecuteResult {
  readonly kind: 'execute';
  /** Undefined if an earlier attempt has been executed, and the store no longer has its output. */
  readonly output: Uint8Array | undefined;
}

export function writeExecuteCall(writer: FrameWriter, call: ExecuteCall): void {
  writer.u8(CALL_EXECUTE);
  writer.varint(call.evaluator);
  writer.sized(call.key);
  writer.bool(call.isReadOnly);
  writer.sized(call.input);
}

/** Reads the fields that follow the tag. */
export function readExecuteCall(reader: FieldReader): ExecuteCall {
  return {
    kind: 'execute',
    evaluator: reader.read(),
    key: reader.sized(),
    isReadOnly: reader.bool(),
    input: reader.sized(),
  };
}

export function writeExecuteResult(writer: FrameWriter, { output }: ExecuteResult): void {
  writer.u8(RESULT_EXECUTE);
  writer.optional(output);
}
