/**
 * The cluster record: the identity, the version, the settings and the banned stores of a cluster. Every store and every
 * PD member keeps a durable copy. Nodes exchange their copies on each connection and merge them, so the record needs no
 * leader and survives the loss of PD. See docs/operations/upgrading.md and docs/internals/formats/cluster-rows.md.
 */

import type { EncodedCatalog } from '../../../base/auth/catalog-codec.js';
import { checked, int, list, oneOf, struct } from '../../../base/bytes/schema.js';
import { NokvError } from '../../../base/errors.js';
import { hasFeature, VERSIONS } from '../../../base/features.js';
import type { FieldReader } from './field-reader.js';
import { ENCRYPTION_RULES } from './key-rule.js';
import { laterRestore, NO_RESTORE, RESTORE_STATE, type RestoreState } from './restore-state.js';
import { laterSetting, REVISION, REVISION_MAX, type Setting, SETTING, UNSET } from './setting.js';
import { mergeSteering, STEERING, type Steering } from './steering.js';
import { positionalField, Trailer } from './trailer.js';

/**
 * The lowest version that a record can have. Release 0.4 has no cluster versions, and its clusters count as this one.
 */
const FIRST_VERSION = 1;

/** In the order of their numbers on the wire and on disk. */
export const ISOLATIONS = ['snapshot', 'serializable'] as const;
export type DefaultIsolation = (typeof ISOLATIONS)[number];

/** The most stores that a cluster can ban. The record must fit into a frame of the handshake. */
export const BANNED_STORES_MAX = 256;

export interface ClusterRecord {
  /** A random number that never changes once it is set. 0 means that the node does not know it yet. */
  readonly identity: number;
  /** The cluster version. It only grows. */
  readonly version: number;
  /** The isolation of transactions that do not choose one. */
  readonly isolation: DefaultIsolation;
  /** Orders the changes of `isolation`. 0 means that the node has not learned the setting yet. */
  readonly revision: number;
  /** The history window in milliseconds, or 0 for the default. */
  readonly history: Setting;
  /** The wall time of the snapshot of the last full backup, in milliseconds, or 0. */
  readonly lastBackup: Setting;
  readonly restore: RestoreState;
  /** The ids of the stores that a recovery has banned, in ascending order. The list only grows. */
  readonly bannedStores: readonly number[];
  /** The index of the encryption rule (key-rule.ts). It is absent until a rule is set. */
  readonly encryption?: Setting;
  /** Absent until an administrator first steers the cluster. */
  readonly steering?: Steering;
}

/**
 * The record of a new workdir that has not heard from its cluster yet. It has the lowest version, because a merge
 * spreads the highest one: an empty store that joins would otherwise raise the version of its cluster.
 */
export const BLANK_RECORD: ClusterRecord = {
  identity: 0,
  version: FIRST_VERSION,
  isolation: 'serializable',
  revision: 0,
  history: UNSET,
  lastBackup: UNSET,
  restore: NO_RESTORE,
  bannedStores: [],
};

/** Stands for the record of a workdir of release 0.4, which has none. It keeps that release's default isolation. */
export const LEGACY_RECORD: ClusterRecord = { ...BLANK_RECORD, isolation: 'snapshot', revision: 1 };

/** The record of a cluster that is created or migrated by this build. */
export function newClusterRecord(identity: number): ClusterRecord {
  const revision = LEGACY_RECORD.revision + 1;
  return { ...BLANK_RECORD, identity, version: VERSIONS.cluster.newest, revision };
}

/** True until a node has received the record of its cluster. It may already know the identity, but not the version. */
export const isBlank = ({ revision }: ClusterRecord): boolean => revision === BLANK_RECORD.revision;

/** True for the record of a cluster whose version is too low for this build to take part in it. */
export const isOutdated = (record: ClusterRecord): boolean =>
  !isBlank(record) && record.version < VERSIONS.cluster.oldest;

/** Names the two ways to raise the version of a cluster whose record is outdated. */
export const UPGRADE_HINT =
  'Run "nokv cluster upgrade" while all nodes run release 0.10.0. Or stop all stores and PD members, and run ' +
  '"nokv upgrade --workdir DIR" for each. See docs/operations/upgrading.md';

/** The other end of a connection. */
export interface Remote {
  /** 0 for a client. */
  readonly storeId: number;
  /** The protocol version of the connection. */
  readonly protocol: number;
  readonly record: ClusterRecord;
  /** The users and roles that a node has reported last. NO_CATALOG means that it does not know them. */
  readonly catalog?: EncodedCatalog | undefined;
}

/** The owner of a copy of the record, as its connections see it. */
export interface RecordHolder {
  /** The current copy. A change replaces the object, and connections then send it to the other side. */
  readonly record: ClusterRecord;
  /** A node's copy of the users and roles. Its connections send each new one to other nodes, and never to a client. */
  readonly catalog?: EncodedCatalog | undefined;
  /**
   * Set by the client that restores a backup. Its connections send this number with every request, which lets them pass
   * the gate.
   */
  readonly restoreRun?: number | undefined;
  /**
   * Checks the other side and learns from its record. A connection calls this when it opens, and about once a second
   * afterwards.
   * @throws NokvError NOKV_REFUSED to close the connection
   */
  observe(remote: Remote): void;
}

/** Merges two copies of one cluster's record. Returns `own` itself if `other` adds nothing. */
export function mergeRecords(own: ClusterRecord, other: ClusterRecord): ClusterRecord {
  const identity = own.identity || other.identity;
  const version = Math.max(own.version, other.version);
  // If two operators change the setting at once, the stricter isolation wins on every node.
  const order =
    other.revision - own.revision || ISOLATIONS.indexOf(other.isolation) - ISOLATIONS.indexOf(own.isolation);
  const { isolation, revision } = order > 0 ? other : own;
  const encryption = laterSetting(own.encryption ?? UNSET, other.encryption ?? UNSET);
  const steering = mergeSteering(own.steering, other.steering);
  const merged: ClusterRecord = {
    identity,
    version,
    isolation,
    revision,
    history: laterSetting(own.history, other.history),
    lastBackup: laterSetting(own.lastBackup, other.lastBackup),
    restore: laterRestore(own.restore, other.restore),
    bannedStores: unionOf(own.bannedStores, other.bannedStores),
    ...(encryption !== UNSET && { encryption }),
    ...(steering !== undefined && { steering }),
  };
  const fields = Object.keys(merged) as (keyof ClusterRecord)[];
  return fields.every((field) => merged[field] === own[field]) ? own : merged;
}

/** Returns `own` itself if `other` adds nothing. */
function unionOf(own: readonly number[], other: readonly number[]): readonly number[] {
  const added = other.filter((storeId) => !own.includes(storeId));
  return added.length === 0 ? own : [...new Set([...own, ...added])].sort((a, b) => a - b);
}

/** An identity as messages, commands and watch tokens show it. */
export const identityText = (identity: number): string => identity.toString(16).padStart(13, '0');

/** @throws NokvError NOKV_REFUSED if `remote` belongs to another cluster, is banned, or has an outdated record */
export function checkRemote(own: ClusterRecord, remote: Remote): void {
  checkMembership(own, remote);
  if (!isOutdated(remote.record)) return;
  const [found, supported] = [remote.record.version, VERSIONS.cluster.oldest];
  const message = `Cannot connect: the other node is at cluster version ${found}, and this release needs ${supported}`;
  throw new NokvError('NOKV_REFUSED', message, { hint: UPGRADE_HINT, details: { nodeClusterVersion: found } });
}

function checkMembership(own: ClusterRecord, { storeId, record }: Remote): void {
  if (own.identity !== 0 && record.identity !== 0 && own.identity !== record.identity) {
    const [found, wanted] = [identityText(record.identity), identityText(own.identity)];
    const message = `Cannot connect: the other node belongs to another cluster (identity ${found}, not ${wanted})`;
    throw new NokvError('NOKV_REFUSED', message, {
      hint: 'Check the addresses in --pd, --peer and --cluster. To move a store to another cluster, give it an empty workdir',
      details: { found, wanted },
    });
  }
  const isBanned = own.bannedStores.includes(storeId) || record.bannedStores.includes(storeId);
  if (isBanned) throw bannedError('Cannot connect', storeId);
}

/** `cannot` begins the message, such as "Cannot connect". */
export function bannedError(cannot: string, storeId: number): NokvError {
  const message = `${cannot}: "nokv recover" has declared store ${storeId} lost, and has banned it for good`;
  return new NokvError('NOKV_REFUSED', message, {
    hint: 'Move the workdir of that store aside, and start it with --join and a new store id; see docs/operations/disasters.md',
    details: { storeId },
  });
}

/** The copy of a process that only calls nodes. It binds the process to the first cluster that names its identity. */
export class ClientRecord implements RecordHolder {
  record: ClusterRecord;

  constructor(record: ClusterRecord = BLANK_RECORD) {
    this.record = record;
  }

  observe(remote: Remote): void {
    checkRemote(this.record, remote);
    this.record = mergeRecords(this.record, remote.record);
  }
}

/**
 * Like ClientRecord, but accepts an outdated record. It serves the commands that show and raise the cluster version.
 */
export class AnyVersionRecord implements RecordHolder {
  record = BLANK_RECORD;

  observe(remote: Remote): void {
    checkMembership(this.record, remote);
    this.record = mergeRecords(this.record, remote.record);
  }
}

/**
 * For the calls that a node makes as a client. They reach only nodes that fit its record, and do not change the record.
 */
export function pinnedTo(node: { readonly record: ClusterRecord }): RecordHolder {
  return {
    get record() {
      return node.record;
    },
    observe: (remote) => checkRemote(node.record, remote),
  };
}

/** Asks one node for its record. The node first merges `merge` into it, durably. */
export interface RecordCall {
  readonly kind: 'record';
  readonly merge: ClusterRecord | undefined;
}

export interface RecordResult {
  readonly kind: 'record';
  readonly record: ClusterRecord;
  /** The newest cluster version that the node supports. */
  readonly versionMax: number;
  /** The release that the node runs, such as "0.5.0". */
  readonly nokvVersion: string;
}

/** The encoding of a record, in a message or a row. The encryption rule and the steering follow in a trailer. */
export const CLUSTER_RECORD = struct<ClusterRecord>({
  identity: int,
  version: checked(int, (version) => version >= FIRST_VERSION),
  isolation: oneOf(ISOLATIONS, int),
  revision: REVISION,
  history: SETTING,
  lastBackup: SETTING,
  restore: checked(RESTORE_STATE, ({ revision }) => revision <= REVISION_MAX),
  bannedStores: list(int, BANNED_STORES_MAX),
});

export const ENCRYPTION = checked(SETTING, ({ value }) => value < ENCRYPTION_RULES.length);

/** Ends each message that has a record. */
export const RECORD_TRAILER = new Trailer<Pick<ClusterRecord, 'encryption' | 'steering'>>(
  { encryption: [1, ENCRYPTION], steering: [8, STEERING] },
  positionalField('encryption', ENCRYPTION),
);

/** Returns the record with the trailer that ends its message. */
export function withRecordTrailer(record: ClusterRecord, reader: FieldReader): ClusterRecord {
  const whole = RECORD_TRAILER.read(reader, record);
  if (whole.encryption !== undefined && !hasFeature('cluster', record.version, 'encryptionRule')) reader.ok = false;
  if (whole.steering !== undefined && !hasFeature('cluster', record.version, 'steering')) reader.ok = false;
  return whole;
}
