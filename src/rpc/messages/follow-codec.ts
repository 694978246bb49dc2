/** The wire format of the backup follower's calls and results (docs/internals/formats/rpc.md). */
import type { FrameWriter } from '../net/frame-writer.js';
import { readPlace, readRows, writePlace, writeRows } from './changes-codec.js';
import type { FieldReader } from './field-reader.js';
import type {
  BlockingLock,
  FollowCall,
  FollowResult,
  HistoryPage,
  ResolvedRegion,
  ResolveTsResult,
  UnorderedInterval,
} from './follow.js';
import { CALL_HISTORY, CALL_RESOLVE_TS, RESULT_HISTORY, RESULT_RESOLVE_TS } from './tags.js';

export function writeFollowCall(writer: FrameWriter, call: FollowCall): void {
  if (call.kind === 'survey') {
    writer.u8(CALL_RESOLVE_TS);
    writer.varint(call.timestamp);
    return;
  }
  writer.u8(CALL_HISTORY);
  writeNumbers(writer, [call.upTo, call.bytesMax, call.parts.length]);
  for (const { regionId, term, family, start, end, after } of call.parts) {
    writeNumbers(writer, [regionId, term]);
    writer.u8(family);
    writer.optional(start);
    writer.optional(end);
    writePlace(writer, after);
  }
}

/** Returns undefined if the tag belongs to another group of calls. */
export function readFollowCall(reader: FieldReader, tag: number): FollowCall | undefined {
  if (tag === CALL_RESOLVE_TS) return { kind: 'survey', timestamp: reader.read() };
  if (tag !== CALL_HISTORY) return undefined;
  return {
    kind: 'history',
    upTo: reader.read(),
    bytesMax: reader.read(),
    parts: reader.list((from) => ({
      regionId: from.read(),
      term: from.read(),
      family: from.u8(),
      start: from.optional(),
      end: from.optional(),
      after: readPlace(from),
    })),
  };
}

export function writeFollowResult(writer: FrameWriter, result: FollowResult): void {
  if (result.kind === 'survey') {
    writer.u8(RESULT_RESOLVE_TS);
    writeResolvedTs(writer, result);
    return;
  }
  writer.u8(RESULT_HISTORY);
  writer.varint(result.pages.length);
  for (const { rows, next, cutAt, unordered } of result.pages) {
    writeRows(writer, rows);
    writer.bool(next !== undefined);
    if (next !== undefined) writePlace(writer, next);
    writer.optional(cutAt);
    writeNumbers(writer, [unordered.from, unordered.to]);
  }
}

/** Returns undefined if the tag belongs to another group of results. */
export function readFollowResult(reader: FieldReader, tag: number): FollowResult | undefined {
  if (tag === RESULT_HISTORY) return { kind: 'history', pages: reader.list(readPage) };
  if (tag !== RESULT_RESOLVE_TS) return undefined;
  return {
    kind: 'survey',
    stores: reader.list((from) => ({ storeId: from.read(), address: from.text() })),
    offsetMs: reader.read(),
    bans: reader.read(),
    restoreRevision: reader.read(),
    isRestoring: reader.bool(),
    terms: reader.list((from) => ({
      regionId: from.read(),
      peerId: from.read(),
      term: from.read(),
    })),
    resolved: reader.list(readRegion),
    locks: reader.list(readLock),
  };
}

function writeResolvedTs(writer: FrameWriter, result: ResolveTsResult): void {
  writer.varint(result.stores.length);
  for (const { storeId, address } of result.stores) {
    writer.varint(storeId);
    writer.text(address);
  }
  writeNumbers(writer, [result.offsetMs, result.bans, result.restoreRevision]);
  writer.bool(result.isRestoring);
  writer.varint(result.terms.length);
  for (const { regionId, peerId, term } of result.terms) {
    writeNumbers(writer, [regionId, peerId, term]);
  }
  writer.varint(result.resolved.length);
  for (const region of result.resolved) writeRegion(writer, region);
  writer.varint(result.locks.length);
  for (const { transaction, key, isExpired } of result.locks) {
    writer.varint(transaction.startTs);
    writer.u8(transaction.primary.family);
    writer.sized(transaction.primary.key);
    writer.sized(key);
    writer.bool(isExpired);
  }
}

function writeRegion(writer: FrameWriter, region: ResolvedRegion): void {
  const { voters, votersOutgoing, unordered } = region;
  writeNumbers(writer, [region.regionId, region.rangeVersion, region.term]);
  writer.optional(region.start);
  writer.optional(region.end);
  writeNumbers(writer, [voters.length, ...voters, votersOutgoing.length, ...votersOutgoing]);
  writeNumbers(writer, [region.maxVersion, region.safePoint]);
  writeNumbers(writer, [unordered.from, unordered.to, region.ownTimeMs]);
}

function readRegion(reader: FieldReader): ResolvedRegion {
  return {
    regionId: reader.read(),
    rangeVersion: reader.read(),
    term: reader.read(),
    start: reader.optional(),
    end: reader.optional(),
    voters: reader.list((from) => from.read()),
    votersOutgoing: reader.list((from) => from.read()),
    maxVersion: reader.read(),
    safePoint: reader.read(),
    unordered: readInterval(reader),
    ownTimeMs: reader.read(),
  };
}

function readLock(reader: FieldReader): BlockingLock {
  return {
    transaction: { startTs: reader.read(), primary: { family: reader.u8(), key: reader.sized() } },
    key: reader.sized(),
    isExpired: reader.bool(),
  };
}

function readPage(reader: FieldReader): HistoryPage {
  return {
    rows: readRows(reader),
    next: reader.bool() ? readPlace(reader) : undefined,
    cutAt: reader.optional(),
    unordered: readInterval(reader),
  };
}

function readInterval(reader: FieldReader): UnorderedInterval {
  return { from: reader.read(), to: reader.read() };
}

function writeNumbers(writer: FrameWriter, numbers: readonly number[]): void {
  for (const number of numbers) writer.varint(number);
}
