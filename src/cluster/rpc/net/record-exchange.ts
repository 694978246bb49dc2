/**
 * The exchange of cluster records and access catalogs on one open connection, at either of its ends
 * (docs/internals/formats/rpc.md).
 */

import { type EncodedCatalog, peekCatalog } from '../../../base/auth/catalog-codec.js';
import { KIND_CATALOG, KIND_RECORD, protocolViolation } from '../format.js';
import {
  BLANK_RECORD,
  CLUSTER_RECORD,
  type ClusterRecord,
  RECORD_TRAILER,
  type RecordHolder,
  type Remote,
  withRecordTrailer,
} from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import type { FrameWriter } from './frame-writer.js';

/** The holder of an end that keeps no record and accepts every cluster. */
export const NO_HOLDER: RecordHolder = { record: BLANK_RECORD, observe: () => undefined };

export class RecordExchange {
  /** The other end, with the last record that it sent. */
  remote: Remote;
  readonly #holder: RecordHolder;
  readonly #sends: boolean;
  #sent: ClusterRecord | undefined;
  #sentCatalog: EncodedCatalog | undefined;

  /** `isNode` is false at a client, which never sends its record. `sent` is the record that the handshake carried. */
  constructor(holder: RecordHolder, remote: Remote, isNode: boolean, sent?: ClusterRecord) {
    this.remote = remote;
    this.#holder = holder;
    this.#sends = isNode;
    this.#sent = sent;
  }

  /** True if the other end has not been sent the current record or catalog. */
  get isDue(): boolean {
    return this.#sends && (this.#sent !== this.#holder.record || this.#dueCatalog !== undefined);
  }

  /** The catalog holds password verifiers, so it goes only to nodes, which have proved the secret. */
  get #dueCatalog(): EncodedCatalog | undefined {
    if (this.remote.storeId === 0) return undefined;
    const { catalog } = this.#holder;
    return catalog === this.#sentCatalog ? undefined : catalog;
  }

  /** Call this first in each frame, so that a changed record precedes every message that relies on it. */
  compose(writer: FrameWriter): void {
    if (!this.isDue) return;
    if (this.#sent !== this.#holder.record) {
      this.#sent = this.#holder.record;
      writer.begin(KIND_RECORD);
      CLUSTER_RECORD.write(writer, this.#sent);
      RECORD_TRAILER.write(writer, this.#sent, this.remote.protocol);
      writer.end();
    }
    const catalog = this.#dueCatalog;
    if (catalog === undefined) return;
    this.#sentCatalog = catalog;
    writer.begin(KIND_CATALOG);
    writer.sized(catalog.bytes);
    writer.end();
  }

  /** Reads a catalog message. @throws as `receive` */
  receiveCatalog(fields: FieldReader): void {
    if (!this.#sends || this.remote.storeId === 0) {
      throw protocolViolation('a message of an unknown kind');
    }
    const catalog = peekCatalog(Uint8Array.from(fields.sized()));
    fields.finish();
    this.remote = { ...this.remote, catalog };
    this.check();
  }

  /** Reads a record message. @throws NokvError NOKV_REFUSED to close the connection */
  receive(fields: FieldReader): void {
    const record = withRecordTrailer(CLUSTER_RECORD.read(fields), fields);
    fields.finish();
    this.remote = { ...this.remote, record };
    this.check();
  }

  /**
   * Shows the other end to the holder, whose own record may have changed. Clients are not checked. @throws as `receive`
   */
  check(): void {
    if (this.remote.storeId !== 0) this.#holder.observe(this.remote);
  }
}
