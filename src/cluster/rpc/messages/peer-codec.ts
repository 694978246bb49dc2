/**
 * The wire format of peer messages (docs/internals/formats/rpc.md). The data of decoded Raft entries is a view of the
 * frame.
 */

import { int } from '../../../base/bytes/schema.js';
import { VERSIONS } from '../../../base/features.js';
import {
  ConfState,
  Entry,
  type EntryType,
  MESSAGE_TYPE_NAMES,
  Message,
  NO_DATA,
  Snapshot,
} from '../../../raft/core/index.js';
import {
  KIND_CLOCK,
  KIND_FIRST_START,
  KIND_FITNESS,
  KIND_IDENTITY,
  KIND_MERGE,
  KIND_PIECE,
  KIND_PULL,
  KIND_RAFT,
  KIND_REMOVAL,
  KIND_REPAIR,
  KIND_HIBERNATE,
} from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import type {
  BootstrapMessage,
  FitnessMessage,
  HibernateMessage,
  IdentityMessage,
  MergeMessage,
  MergeMessageState,
  PeerMessage,
  SnapshotChunk,
  ChunkState,
  SnapshotPull,
  RaftEnvelope,
  RemovalMessage,
} from './peer.js';
import { UNFIT_REGIONS_MAX } from './peer.js';
import { positionalField, Trailer } from './trailer.js';

const FLAG_REJECT = 1;
const FLAG_SNAPSHOT = 2;
/** In these lists, the index is the value on the wire. */
const PIECE_STATES: readonly ChunkState[] = ['gone', 'waits', 'data'];
const PIECE_STATE_NUMBERS = [0, 1, 2] as const;
const MERGE_STATES: readonly MergeMessageState[] = ['ready', 'waiting', 'over', 'taken', 'free'];
const ENTRY_TYPES: readonly EntryType[] = [0, 1, 2];
const NO_ENTRIES: readonly Entry[] = [];

const HIBERNATE_TRAILER = new Trailer<Pick<HibernateMessage, 'floor'>>(
  { floor: [1, int] },
  positionalField('floor', int),
);

/** `protocol` is the protocol version of the connection. */
export function writePeerMessage(
  writer: FrameWriter,
  message: PeerMessage,
  protocol: number = VERSIONS.wire.newest,
): void {
  switch (message.kind) {
    case 'raft':
      writeEnvelope(writer, message.envelope);
      return;
    case 'first-start':
      writeFirstStart(writer, message.payload);
      return;
    case 'pull':
      writePull(writer, message.payload);
      return;
    case 'snapshot-chunk':
      writePiece(writer, message.payload);
      return;
    case 'removal':
      writeRemoval(writer, message.payload);
      return;
    case 'repair':
      writer.begin(KIND_REPAIR);
      writer.varint(message.payload.regionId);
      writer.varint(message.payload.peerId);
      writer.end();
      return;
    case 'hibernate':
      writer.begin(KIND_HIBERNATE);
      writer.varint(message.payload.regionId);
      writer.varint(message.payload.term);
      writer.varint(message.payload.index);
      HIBERNATE_TRAILER.write(writer, message.payload, protocol);
      writer.end();
      return;
    case 'identity':
      writeIdentity(writer, message.payload);
      return;
    case 'fitness':
      writeFitness(writer, message.payload);
      return;
    case 'clock':
      writer.begin(KIND_CLOCK);
      writer.varint(message.payload.wallMs);
      writer.varint(message.payload.offsetMs);
      writer.end();
      return;
    case 'merge':
      writeMerge(writer, message.payload);
  }
}

/** Reads a peer message, or returns undefined if `kind` is another kind of message. */
export function readPeerMessage(kind: number, reader: FieldReader): PeerMessage | undefined {
  switch (kind) {
    case KIND_RAFT:
      return readEnvelope(reader);
    case KIND_FIRST_START:
      return readFirstStart(reader);
    case KIND_PULL:
      return readPull(reader);
    case KIND_PIECE:
      return readPiece(reader);
    case KIND_REMOVAL:
      return readRemoval(reader);
    case KIND_REPAIR:
      return { kind: 'repair', payload: { regionId: reader.read(), peerId: reader.read() } };
    case KIND_MERGE:
      return readMerge(reader);
    case KIND_IDENTITY:
      return readIdentity(reader);
    case KIND_FITNESS:
      return readFitness(reader);
    case KIND_CLOCK:
      return { kind: 'clock', payload: { wallMs: reader.read(), offsetMs: reader.read() } };
    case KIND_HIBERNATE: {
      const payload: HibernateMessage = { regionId: reader.read(), term: reader.read(), index: reader.read() };
      return { kind: 'hibernate', payload: HIBERNATE_TRAILER.read(reader, payload) };
    }
    default:
      return undefined;
  }
}

function writeIdentity(writer: FrameWriter, payload: IdentityMessage): void {
  writer.begin(KIND_IDENTITY);
  for (const number of [payload.regionId, payload.from, payload.to, payload.identity]) writer.varint(number);
  writer.bool(payload.isDecided);
  writer.end();
}

function readIdentity(reader: FieldReader): PeerMessage {
  const [regionId, from, to] = [reader.read(), reader.read(), reader.read()];
  const payload = { regionId, from, to, identity: reader.read(), isDecided: reader.bool() };
  return { kind: 'identity', payload };
}

function writeFitness(writer: FrameWriter, payload: FitnessMessage): void {
  writer.begin(KIND_FITNESS);
  writer.varint(payload.handicap);
  writer.varint(payload.syncUs);
  writer.varint(payload.spareBytes === Infinity ? 0 : payload.spareBytes + 1);
  writeIds(writer, payload.unfitRegions);
  writer.end();
}

function readFitness(reader: FieldReader): PeerMessage {
  const [handicap, syncUs, spare] = [reader.read(), reader.read(), reader.read()];
  const unfitRegions = reader.list((from) => from.read());
  if (unfitRegions.length > UNFIT_REGIONS_MAX) reader.ok = false;
  const spareBytes = spare === 0 ? Infinity : spare - 1;
  return { kind: 'fitness', payload: { handicap, syncUs, spareBytes, unfitRegions } };
}

function writeRemoval(writer: FrameWriter, payload: RemovalMessage): void {
  writer.begin(KIND_REMOVAL);
  writer.varint(payload.regionId);
  writer.varint(payload.peerId);
  writer.varint(payload.confVersion);
  writer.bool(payload.isRemoved);
  writer.end();
}

function readRemoval(reader: FieldReader): PeerMessage {
  const [regionId, peerId, confVersion] = [reader.read(), reader.read(), reader.read()];
  return { kind: 'removal', payload: { regionId, peerId, confVersion, isRemoved: reader.bool() } };
}

function writeMerge(writer: FrameWriter, payload: MergeMessage): void {
  writer.begin(KIND_MERGE);
  for (const number of [payload.regionId, payload.into, payload.version, payload.index]) writer.varint(number);
  writer.u8(MERGE_STATES.indexOf(payload.state));
  writer.end();
}

function readMerge(reader: FieldReader): PeerMessage {
  const [regionId, into, version, index] = [reader.read(), reader.read(), reader.read(), reader.read()];
  return {
    kind: 'merge',
    payload: { regionId, into, version, index, state: reader.oneOf(MERGE_STATES) },
  };
}

function writePull(writer: FrameWriter, payload: SnapshotPull): void {
  writer.begin(KIND_PULL);
  writer.varint(payload.regionId);
  writer.varint(payload.ticket);
  writer.varint(payload.file);
  writer.varint(payload.at);
  writer.bool(payload.isDone);
  writer.end();
}

function readPull(reader: FieldReader): PeerMessage {
  const [regionId, ticket, file, at] = [reader.read(), reader.read(), reader.read(), reader.read()];
  return { kind: 'pull', payload: { regionId, ticket, file, at, isDone: reader.bool() } };
}

function writePiece(writer: FrameWriter, payload: SnapshotChunk): void {
  writer.begin(KIND_PIECE);
  writer.varint(payload.regionId);
  writer.varint(payload.ticket);
  writer.u8(PIECE_STATES.indexOf(payload.state));
  writer.varint(payload.files);
  writer.varint(payload.file);
  writer.varint(payload.fileBytes);
  writer.varint(payload.at);
  writer.sized(payload.data);
  writer.end();
}

function readPiece(reader: FieldReader): PeerMessage {
  const [regionId, ticket] = [reader.read(), reader.read()];
  const state = PIECE_STATES[reader.oneOf(PIECE_STATE_NUMBERS)] as ChunkState;
  const [files, file, fileBytes] = [reader.read(), reader.read(), reader.read()];
  const at = reader.read();
  const data = reader.sized();
  return {
    kind: 'snapshot-chunk',
    payload: { regionId, ticket, state, files, file, fileBytes, at, data },
  };
}

function writeEnvelope(writer: FrameWriter, envelope: RaftEnvelope): void {
  const { message } = envelope;
  const { entries, snapshot } = message;
  writer.begin(KIND_RAFT);
  writer.varint(envelope.regionId);
  writer.varint(envelope.epochVersion);
  writer.varint(envelope.confVersion);
  writer.varint(message.to);
  writer.varint(message.from);
  writer.u8(message.type);
  writer.varint(message.term);
  writer.varint(message.logTerm);
  writer.varint(message.index);
  writer.varint(message.commit);
  writer.u8((message.reject ? FLAG_REJECT : 0) | (snapshot === undefined ? 0 : FLAG_SNAPSHOT));
  writer.varint(message.rejectHint);
  writer.sized(message.context);
  writer.varint(entries.length);
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i] as Entry;
    writer.u8(entry.type);
    writer.varint(entry.term);
    writer.varint(entry.index);
    writer.sized(entry.data);
  }
  if (snapshot !== undefined) writeSnapshot(writer, snapshot);
  writer.end();
}

function writeSnapshot(writer: FrameWriter, { index, term, confState, data }: Snapshot): void {
  writer.varint(index);
  writer.varint(term);
  writeIds(writer, confState.voters);
  writeIds(writer, confState.learners);
  writeIds(writer, confState.votersOutgoing);
  writeIds(writer, confState.learnersNext);
  writer.bool(confState.autoLeave);
  writer.sized(data);
}

function writeIds(writer: FrameWriter, ids: readonly number[]): void {
  writer.varint(ids.length);
  for (const id of ids) writer.varint(id);
}

function writeFirstStart(writer: FrameWriter, payload: BootstrapMessage): void {
  writer.begin(KIND_FIRST_START);
  writer.varint(payload.regionId);
  writer.varint(payload.storeId);
  writer.varint(payload.peerId);
  writer.bool(payload.isStarted);
  writer.bool(payload.kept !== undefined);
  if (payload.kept !== undefined) {
    writer.varint(payload.kept.size);
    for (const [storeId, peerId] of payload.kept) {
      writer.varint(storeId);
      writer.varint(peerId);
    }
  }
  writer.end();
}

function readEnvelope(reader: FieldReader): PeerMessage {
  const [regionId, epochVersion, confVersion] = [reader.read(), reader.read(), reader.read()];
  const to = reader.read();
  const from = reader.read();
  const type = reader.u8();
  if (type >= MESSAGE_TYPE_NAMES.length) reader.ok = false;
  const message = new Message(type, to);
  message.from = from;
  message.term = reader.read();
  message.logTerm = reader.read();
  message.index = reader.read();
  message.commit = reader.read();
  const flags = reader.u8();
  if (flags > (FLAG_REJECT | FLAG_SNAPSHOT)) reader.ok = false;
  message.reject = (flags & FLAG_REJECT) !== 0;
  message.rejectHint = reader.read();
  message.context = reader.sized();
  message.entries = readEntries(reader);
  if ((flags & FLAG_SNAPSHOT) !== 0) message.snapshot = readSnapshot(reader);
  return { kind: 'raft', envelope: { regionId, epochVersion, confVersion, message } };
}

function readEntries(reader: FieldReader): readonly Entry[] {
  let left = reader.read();
  if (left === 0) return NO_ENTRIES;
  const entries: Entry[] = [];
  for (; left > 0 && reader.ok; left--) {
    const type = reader.oneOf(ENTRY_TYPES);
    const term = reader.read();
    const index = reader.read();
    const data = reader.sized();
    entries.push(new Entry(type, term, index, data.length === 0 ? NO_DATA : data));
  }
  return entries;
}

function readSnapshot(reader: FieldReader): Snapshot {
  const [index, term] = [reader.read(), reader.read()];
  const readIds = (): number[] => reader.list((from) => from.read());
  const confState = new ConfState(readIds(), readIds(), readIds(), readIds(), reader.bool());
  return new Snapshot(index, term, confState, reader.sized());
}

function readFirstStart(reader: FieldReader): PeerMessage {
  const [regionId, storeId, peerId] = [reader.read(), reader.read(), reader.read()];
  const isStarted = reader.bool();
  const kept = reader.bool() ? new Map(reader.list((from) => [from.read(), from.read()] as const)) : undefined;
  return { kind: 'first-start', payload: { regionId, storeId, peerId, isStarted, kept } };
}
