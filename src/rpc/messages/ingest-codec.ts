/** The wire format of the calls that ingest tables and large values (docs/internals/formats/rpc.md). */
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import type { BulkCall } from './ingest.js';
import { CALL_ASSEMBLE, CALL_INGEST, CALL_PIECE } from './tags.js';

export function writeBulkCall(writer: FrameWriter, call: BulkCall): void {
  switch (call.kind) {
    case 'ingest':
      writer.u8(CALL_INGEST);
      writer.u8(call.family);
      for (const bytes of [call.first, call.last, call.table]) writer.sized(bytes);
      return;
    case 'piece':
      writer.u8(CALL_PIECE);
      writer.sized(call.key);
      writer.sized(call.bytes);
      return;
    case 'assemble':
      writer.u8(CALL_ASSEMBLE);
      writer.u8(call.family);
      writer.sized(call.key);
      writer.varint(call.expiresAt);
      writer.varint(call.pieces.length);
      for (const version of call.pieces) writer.varint(version);
  }
}

/** Reads the call that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readBulkCall(reader: FieldReader, tag: number): BulkCall | undefined {
  switch (tag) {
    case CALL_INGEST:
      return {
        kind: 'ingest',
        family: reader.u8(),
        first: reader.sized(),
        last: reader.sized(),
        table: reader.sized(),
      };
    case CALL_PIECE:
      return { kind: 'piece', key: reader.sized(), bytes: reader.sized() };
    case CALL_ASSEMBLE:
      return {
        kind: 'assemble',
        family: reader.u8(),
        key: reader.sized(),
        expiresAt: reader.read(),
        pieces: reader.list((from) => from.read()),
      };
    default:
      return undefined;
  }
}
