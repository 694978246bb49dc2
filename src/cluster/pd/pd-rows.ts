/**
 * The encoding of PD's persistent state as rows of its region. The rows are in the default column family and have
 * readable keys. See docs/internals/formats/cluster-rows.md.
 */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../base/bytes/format-byte.js';
import { type Codec, int, struct, text } from '../../base/bytes/schema.js';
import { CorruptionError } from '../../base/errors.js';
import type { SafePoints } from '../rpc/messages/pd.js';
import type { Member, StoreAddress } from '../rpc/messages/status.js';
import type { Route } from './routes.js';

const utf8 = new TextEncoder();

/** These two rows hold upper bounds: any timestamp or id below the bound may have been allocated. */
export const TIMESTAMPS_ROW = 'timestamps';
export const IDS_ROW = 'ids';
export const SAFE_POINTS_ROW = 'safe-points';
/** The identity of the cluster that this PD serves. */
export const IDENTITY_ROW = 'identity';

const STORES = 'store/';
const REGIONS = 'region/';
const DRAINED = 'drained/';
export const storeName = (storeId: number): string => `${STORES}${storeId}`;
export const regionName = (regionId: number): string => `${REGIONS}${regionId}`;
export const isStore = ({ name }: PdRow): boolean => name.startsWith(STORES);
const drainedName = (storeId: number): string => `${DRAINED}${storeId}`;
export const isDrained = ({ name }: PdRow): boolean => name.startsWith(DRAINED);
export const isRegion = ({ name }: PdRow): boolean => name.startsWith(REGIONS);

const FORMAT = 1;

export interface PdRow {
  readonly name: string;
  /** Undefined deletes the row. */
  readonly value: Uint8Array | undefined;
}

export const keyOf = (name: string): Uint8Array => utf8.encode(name);

/** All rows are encoded in one buffer, because a PD that learns a large cluster writes one row per region. */
const scratch = new ByteWriter();

function rowOf<T>(name: string, codec: Codec<T>, value: T): PdRow {
  scratch.reset();
  scratch.u8(FORMAT);
  codec.write(scratch, value);
  return { name, value: scratch.copy() };
}

/** @throws FormatError, CorruptionError */
function readRow<T>({ name, value }: PdRow, codec: Codec<T>): T {
  const bytes = value ?? new Uint8Array(0);
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, name);
  const found = codec.read(reader);
  if (!reader.isDone) throw new CorruptionError('row does not decode', { file: name, offset: 0 });
  return found;
}

export const numberRow = (name: string, number: number): PdRow => rowOf(name, int, number);

/** Returns 0 if the row is absent. @throws FormatError, CorruptionError, like all readers in this file */
export const readNumber = (row: PdRow | undefined): number => (row === undefined ? 0 : readRow(row, int));

const SAFE_POINTS = struct<SafePoints>({ safePoint: int, released: int });

export const safePointsRow = (points: SafePoints): PdRow => rowOf(SAFE_POINTS_ROW, SAFE_POINTS, points);

export const readSafePoints = (row: PdRow | undefined): SafePoints =>
  row === undefined ? { safePoint: 0, released: 0 } : readRow(row, SAFE_POINTS);

const STORE = struct<StoreAddress>({
  storeId: int,
  // Unlike `text`, this decoder does not reject invalid UTF-8.
  address: { ...text, read: (reader) => new TextDecoder().decode(reader.sized()) },
});

export const storeRow = (store: StoreAddress): PdRow => rowOf(storeName(store.storeId), STORE, store);

export const readStore = (row: PdRow): StoreAddress => readRow(row, STORE);

/** Returns the row that marks a store as drained, or the deletion of that row. */
export const drainedRow = (storeId: number, isSo: boolean): PdRow =>
  isSo ? numberRow(drainedName(storeId), storeId) : deletedRow(drainedName(storeId));

const ROLES: readonly Member['role'][] = ['voter', 'learner'];

/**
 * This codec is hand-written, because a new PD leader decodes one row per region before it serves, and a `struct` is
 * slower.
 */
const ROUTE: Codec<Route> = {
  write(writer, route) {
    writer.varint(route.regionId);
    writer.optional(route.start);
    writer.optional(route.end);
    writer.varint(route.rangeVersion);
    writer.varint(route.memberVersion);
    writer.varint(route.term);
    writer.varint(route.leaderStore);
    writer.varint(route.members.length);
    for (const { peerId, storeId, role } of route.members) {
      writer.varint(peerId);
      writer.varint(storeId);
      writer.u8(ROLES.indexOf(role));
    }
  },
  read: (reader) => ({
    regionId: reader.read(),
    start: reader.optional()?.slice(),
    end: reader.optional()?.slice(),
    rangeVersion: reader.read(),
    memberVersion: reader.read(),
    term: reader.read(),
    leaderStore: reader.read(),
    members: Array.from({ length: Math.min(reader.read(), MEMBERS_MAX) }, () => ({
      peerId: reader.read(),
      storeId: reader.read(),
      role: ROLES[reader.u8()] ?? 'learner',
    })),
  }),
};

export const routeRow = (route: Route): PdRow => rowOf(regionName(route.regionId), ROUTE, route);

export const readRoute = (row: PdRow): Route => readRow(row, ROUTE);

/** Bounds the allocation when a corrupt row claims more members than any region has. */
const MEMBERS_MAX = 1000;

/** Returns the deletion of a row, for example that of a merged region or a removed store. */
export const deletedRow = (name: string): PdRow => ({ name, value: undefined });
