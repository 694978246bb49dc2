/** The wire format of change feed calls and results (docs/internals/formats/rpc.md). */
import type { ChangedRow, ChangePosition, ChangesCall, ChangesResult } from './changes.js';
import type { FieldReader } from './field-reader.js';
import type { FrameWriter } from '../net/frame-writer.js';

export function writeChangesCall(writer: FrameWriter, call: ChangesCall): void {
  writer.u8(call.family);
  writer.optional(call.start);
  writer.optional(call.end);
  writer.bool(call.after !== undefined);
  if (call.after === undefined) writer.clock(call.sinceMs);
  else writePlace(writer, call.after);
  for (const number of [call.upTo, call.waitMs, call.bytesMax]) writer.varint(number);
}

export function readChangesCall(reader: FieldReader): ChangesCall {
  const range = { family: reader.u8(), start: reader.optional(), end: reader.optional() };
  const hasPlace = reader.bool();
  return {
    kind: 'changes',
    ...range,
    after: hasPlace ? readPlace(reader) : undefined,
    sinceMs: hasPlace ? 0 : reader.clock(),
    upTo: reader.read(),
    waitMs: reader.read(),
    bytesMax: reader.read(),
  };
}

export function writeChanges(writer: FrameWriter, { rows, to, closed }: ChangesResult): void {
  writePlace(writer, to);
  writer.varint(closed);
  writeRows(writer, rows);
}

export function readChanges(reader: FieldReader): ChangesResult {
  const [to, closed] = [readPlace(reader), reader.read()];
  return { kind: 'changes', rows: readRows(reader), to, closed };
}

/** The versions of a page are close together, so each is encoded as the difference from the previous one. */
export function writeRows(writer: FrameWriter, rows: readonly ChangedRow[]): void {
  writer.varint(rows.length);
  let last = 0;
  for (const { version, key, value, expiresAt } of rows) {
    writer.varint(version - last);
    writer.sized(key);
    writer.optional(value);
    if (value !== undefined) writer.varint(expiresAt);
    last = version;
  }
}

export function readRows(reader: FieldReader): ChangedRow[] {
  let version = 0;
  return reader.list((from): ChangedRow => {
    version += from.read();
    if (!Number.isSafeInteger(version)) from.ok = false;
    const [key, value] = [from.sized(), from.optional()];
    return { version, key, value, expiresAt: value === undefined ? 0 : from.read() };
  });
}

export function writePlace(writer: FrameWriter, { version, key }: ChangePosition): void {
  writer.varint(version);
  writer.optional(key);
}

export const readPlace = (reader: FieldReader): ChangePosition => {
  return { version: reader.read(), key: reader.optional() };
};
