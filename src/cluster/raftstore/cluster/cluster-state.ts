/**
 * The system rows that identify a node: its store row and its copy of the cluster record. Changes run one at a time,
 * and become visible only when they are durable.
 */

import { assert } from '../../../base/assert.js';
import type { Log } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { hasFeature, VERSIONS } from '../../../base/features.js';
import { SerialQueue } from '../../../base/serial-queue.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import {
  BANNED_STORES_MAX,
  type ClusterRecord,
  identityText,
  isBlank,
  LEGACY_RECORD,
  mergeRecords,
} from '../../rpc/messages/cluster-record.js';
import { encryptionRuleOf, withEncryptionRule } from '../../rpc/messages/key-rule.js';
import { laterRestore, NO_RESTORE, type RestoreState } from '../../rpc/messages/restore-state.js';
import { isPdStore } from '../../rpc/pd-region.js';
import type { StoreRow } from '../region/store-rows.js';
import { CatalogCopy } from './catalog-copy.js';
import { recordPut, storePut } from './initial-metadata.js';
import { decodeRecordRow, RECORD_KEY, type RecordRow } from './record-row.js';
import { steeringFields } from './steering-fields.js';

export class ClusterState {
  /** The users and roles. */
  readonly access: CatalogCopy;
  /** Called after each durable change of the record. */
  onChange: (() => void) | undefined = undefined;
  readonly #db: ClusterDb;
  readonly #log: Log;
  #store: StoreRow;
  #row: RecordRow;
  readonly #changes = new SerialQueue();
  #isLearning = false;
  /** The record of another node with the latest state of a restore, until this store's own record has caught up. */
  #heard: ClusterRecord | undefined;

  /** @throws FormatError if the cluster version is newer than this build; CorruptionError */
  constructor(db: ClusterDb, log: Log, store: StoreRow) {
    const bytes = db.reader.get(FAMILY_SYSTEM, RECORD_KEY, 1);
    this.access = new CatalogCopy(db, log);
    this.#db = db;
    this.#log = log;
    this.#store = store;
    this.#row = bytes === undefined ? { record: LEGACY_RECORD, proposal: 0 } : decodeRecordRow(bytes, db.db.workdir);
  }

  get store(): StoreRow {
    return this.#store;
  }

  get record(): ClusterRecord {
    return this.#row.record;
  }

  /** The restore that concerns this node's rows. A PD member only passes the state on. */
  get restore(): RestoreState {
    return isPdStore(this.#store.storeId) ? NO_RESTORE : this.record.restore;
  }

  /**
   * True if the store's gate is open although another node has reported a later restore. Until that state is durable
   * here, the store must serve no rows and accept no entries: it could otherwise show a part of the restored rows, even
   * after a restart.
   */
  get isBehindRestore(): boolean {
    const heard = this.#heard;
    if (heard === undefined) return false;
    const { identity, restore } = this.record;
    const isOurs = identity === 0 || identity === heard.identity;
    if (isOurs && laterRestore(restore, heard.restore) !== restore) return restore.value === 0;
    this.#heard = undefined;
    return false;
  }

  /** Notes the restore in the record of another node, before `learn` has stored it. A new workdir believes any node. */
  observeRestore(other: ClusterRecord): void {
    const { identity, restore } = this.record;
    const isOurs = identity === 0 ? isBlank(this.record) : identity === other.identity;
    const known = this.isBehindRestore ? (this.#heard?.restore ?? restore) : restore;
    const isLater = laterRestore(known, other.restore) !== known;
    if (isOurs && isLater && !isPdStore(this.#store.storeId)) this.#heard = other;
  }

  /** The identity that this store proposes for a cluster that has none yet, or 0. */
  get proposal(): number {
    return this.#row.proposal;
  }

  /** Runs a change after all earlier ones have ended, so that each builds on what is durable. */
  serialize(change: () => Promise<void>): Promise<void> {
    return this.#changes.run(change);
  }

  /**
   * Writes the store row together with `rows`. Call it only within `serialize`. @throws (rejects) the errors of an
   * engine commit
   */
  async saveStore(store: StoreRow, rows: readonly BatchOperation[] = []): Promise<void> {
    await this.#db.db.commit([storePut(store), ...rows], 'disk');
    this.#store = store;
  }

  /**
   * Merges another copy of the record into this one, durably.
   * @throws (rejects) NokvError NOKV_REFUSED for another identity or an unsupported version; the errors of an engine
   * commit
   */
  merge(other: ClusterRecord): Promise<void> {
    return this.serialize(async () => {
      checkMergeable(this.record, other);
      const record = this.#mergedWith(other);
      if (record === this.record) return;
      await this.#keepRow({ record, proposal: record.identity === 0 ? this.proposal : 0 });
      const { identity, version, isolation } = record;
      const encryption = record.encryption && { encryption: encryptionRuleOf(record) };
      const fields = {
        identity: identityText(identity),
        version,
        isolation,
        ...encryption,
        ...steeringFields(record.steering),
      };
      if (identity !== 0) this.#log.write('info', 'cluster record changed', fields);
      this.onChange?.();
    });
  }

  /**
   * A store with a key never holds a record that could say so and does not. Returns the present record itself if
   * nothing changes.
   */
  #mergedWith(other: ClusterRecord): ClusterRecord {
    const record = mergeRecords(this.record, other);
    const hasKey = this.#db.db.parts.env.encryption !== undefined && !isPdStore(this.#store.storeId);
    const isDue =
      hasKey && hasFeature('cluster', record.version, 'encryptionRule') && encryptionRuleOf(record) === 'unset';
    return isDue ? withEncryptionRule(record, 'backups') : record;
  }

  /** Starts `merge` in the background unless one is running. Connections offer their record again every second. */
  learn(other: ClusterRecord): void {
    if (this.#isLearning || this.#mergedWith(other) === this.record) return;
    this.#isLearning = true;
    this.merge(other)
      .catch((error: unknown) => {
        if (hasCode(error, 'NOKV_CLOSED')) return;
        this.#log.write('warn', 'cannot store the cluster record', { message: String(error) });
      })
      .finally(() => {
        this.#isLearning = false;
      });
  }

  /** Stores the identity that this node proposes. @throws (rejects) the errors of an engine commit */
  propose(proposal: number): Promise<void> {
    return this.serialize(() => this.#keepRow({ record: this.record, proposal }));
  }

  /** The store row is rewritten too, because its present format keeps release 0.4, which ignores the record, out. */
  async #keepRow(row: RecordRow): Promise<void> {
    assert(row.record.version >= this.record.version, 'cluster: the version only grows');
    await this.#db.db.commit([storePut(this.#store), recordPut(row)], 'disk');
    this.#row = row;
  }
}

/** @throws NokvError NOKV_REFUSED if a node with the record `own` must not adopt `other` */
export function checkMergeable(own: ClusterRecord, other: ClusterRecord): void {
  if (own.identity !== 0 && own.identity !== other.identity) {
    const message = `Cannot change the cluster record: the node has the identity ${identityText(own.identity)}`;
    throw new NokvError('NOKV_REFUSED', message, { hint: 'Check the address of the node' });
  }
  if (mergeRecords(own, other).bannedStores.length > BANNED_STORES_MAX) {
    const message = `Cannot change the cluster record: a cluster can ban at most ${BANNED_STORES_MAX} stores`;
    throw new NokvError('NOKV_REFUSED', message, { hint: 'Restore a backup into a new cluster' });
  }
  const { newest } = VERSIONS.cluster;
  if (other.version > newest) {
    const message = `Cannot take part in cluster version ${other.version}: this build supports up to ${newest}`;
    throw new NokvError('NOKV_REFUSED', message, { hint: 'Upgrade nokv on this node' });
  }
}
