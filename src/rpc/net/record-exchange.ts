/** The exchange of cluster records on one open connection, at either of its ends (docs/internals/formats/rpc.md). */
import {
  BLANK_RECORD,
  type ClusterRecord,
  readRecord,
  type RecordHolder,
  type Remote,
  writeRecord,
} from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import { KIND_RECORD, protocolViolation, VERSION_OF_CLUSTER_RECORD } from '../format.js';
import type { FrameWriter } from './frame-writer.js';

/** The holder of an end that keeps no record and accepts every cluster. */
export const NO_HOLDER: RecordHolder = { record: BLANK_RECORD, observe: () => undefined };

export class RecordExchange {
  /** The other end, with the last record that it sent. */
  remote: Remote;
  readonly #holder: RecordHolder;
  readonly #sends: boolean;
  #sent: ClusterRecord | undefined;

  /** `isNode` is false at a client, which never sends its record. `sent` is the record that the handshake carried. */
  constructor(holder: RecordHolder, remote: Remote, isNode: boolean, sent?: ClusterRecord) {
    this.remote = remote;
    this.#holder = holder;
    this.#sends = isNode && remote.protocol >= VERSION_OF_CLUSTER_RECORD;
    this.#sent = sent;
  }

  /** True if the other end has not been sent the current record. */
  get isDue(): boolean {
    return this.#sends && this.#sent !== this.#holder.record;
  }

  /** Call this first in each frame, so that a changed record precedes every message that relies on it. */
  compose(writer: FrameWriter): void {
    if (!this.isDue) return;
    this.#sent = this.#holder.record;
    writer.begin(KIND_RECORD);
    writeRecord(writer, this.#sent);
    writer.end();
  }

  /** Reads a record message. @throws NokvError NOKV_REFUSED to close the connection */
  receive(fields: FieldReader): void {
    if (this.remote.protocol < VERSION_OF_CLUSTER_RECORD) {
      throw protocolViolation('a message of an unknown kind');
    }
    const record = readRecord(fields);
    fields.finish();
    this.remote = { ...this.remote, record };
    this.check();
  }

  /** Shows the other end to the holder, whose own record may have changed. Clients are not checked. @throws as `receive` */
  check(): void {
    if (this.remote.storeId !== 0) this.#holder.observe(this.remote);
  }
}
