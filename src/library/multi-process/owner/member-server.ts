/**
 * Accepts the members of an open database, and passes their requests on. A malformed message closes only its own
 * connection.
 */

import { SYSTEM_FAMILY } from '../../../base/arguments/families.js';
import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import { keyError } from '../../../base/encryption-keys/key-errors.js';
import type { Connection, ConnectionHandler, OwnerSite, Timer } from '../../../base/env.js';
import { errorToPlain, FormatError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { KIB } from '../../../base/limits.js';
import { OWNER_SOCKET_NAME } from '../../../base/member-site.js';
import type { Db } from '../../../engine/db.js';
import { lostFileIn } from '../../../engine/files/lost-file.js';
import { resolveOptions } from '../../../engine/options.js';
import { Channel, FRAME_BYTES_MAX } from '../channel.js';
import {
  HEARTBEAT_MS,
  HELLO,
  type Hello,
  KIND_CALL,
  KIND_HEARTBEAT,
  KIND_HELLO,
  KIND_RANK,
  KIND_REFUSAL,
  KIND_RELEASE,
  KIND_RESERVE,
  KIND_WELCOME,
  KIND_WRITE,
  optionText,
  type StoredReceipt,
  UPGRADE_HINT,
  violation,
  WELCOME,
  writeFailure,
} from '../protocol.js';
import { receiptInDoubt, receiptPrefixOf } from '../receipts.js';
import { CallServer, type SharedServers } from './call-server.js';
import { ConnectedMember } from './connected-member.js';
import { IngestServer } from './ingest-server.js';
import { LogServer } from './log-server.js';
import type { Publisher } from './publisher.js';
import { Writes } from './writes.js';

const HELLO_BYTES_MAX = 4 * KIB;
/** The interval at which changes of the files, and the progress of idle watches, reach the members. */
const TICK_MS = 250;
const SWEEP_TICKS = 240;
const MEMBER_ID = /^[0-9a-f]{16}$/;

interface Joined {
  readonly member: ConnectedMember;
  readonly calls: CallServer;
  isWelcomed: boolean;
}

export class MemberServer {
  /** The newest protocol version that this owner offers. */
  versionMax: number = VERSIONS.member.newest;
  readonly #db: Db;
  readonly #site: OwnerSite;
  readonly #host: string;
  readonly #writes: Writes;
  readonly #shared: SharedServers;
  readonly #channels = new Set<Channel>();
  /** By member id. */
  readonly #members = new Map<string, Joined>();
  readonly #startedMs: number;
  readonly #retirement = new AbortController();
  #timer: Timer;
  #ticks = 0;

  /** `host` is the id of the member that has started this owner. */
  constructor(db: Db, site: OwnerSite, publisher: Publisher, host: string) {
    this.#startedMs = db.parts.env.clock.nowMs();
    this.#db = db;
    this.#site = site;
    this.#host = host;
    this.#writes = new Writes(db.parts, db.parts.writeQueueOrThrow('share'), publisher);
    this.#shared = {
      ingests: new IngestServer(db),
      log: new LogServer(db.parts),
      // A member of the previous owner may not have connected yet, and a new member announces itself only after its
      // welcome.
      dropShortHistory: () => this.#dropShortHistory(),
      oldestVersion: () => this.#oldestVersion(),
    };
    db.parts.background().sweep.dropShortHistory = this.#shared.dropShortHistory;
    this.#sweepStaged();
    this.#timer = db.parts.env.clock.setTimer(TICK_MS, this.#tick);
  }

  /**
   * Aborts when the owner must make way for another. After a permanent failure, only a recovery lets writes continue.
   * As in a single process, the application asks for it by opening the database again, and it may do that in any
   * process.
   */
  get retired(): AbortSignal {
    return this.#retirement.signal;
  }

  readonly accept = (connection: Connection): ConnectionHandler => {
    let joined: Joined | undefined;
    const user = {
      onMessage: (kind: number, reader: ByteReader): void => {
        if (joined === undefined) joined = this.#onHello(channel, connection, kind, reader);
        else this.#onRequest(joined, kind, reader);
      },
      onDrain: (): void => {
        joined?.member.regulate();
        joined?.calls.poke();
      },
      onClose: (reason: unknown): void => {
        if (reason !== undefined) {
          this.#db.parts.env.log.write('warn', 'member disconnected after a bad request', {
            message: errorToPlain(reason).message,
          });
        }
        this.#channels.delete(channel);
        if (joined !== undefined) this.#onLeft(joined);
      },
    };
    const channel: Channel = new Channel(connection, user, HELLO_BYTES_MAX);
    this.#channels.add(channel);
    return channel;
  };

  /** Closes all connections. The members learn from the next owner what has become of their open requests. */
  close(): void {
    this.#timer.cancel();
    for (const channel of this.#channels) channel.close();
    for (const joined of this.#members.values()) this.#writes.scheduler.remove(joined.member);
    for (const joined of this.#members.values()) this.#forget(joined);
  }

  #onHello(channel: Channel, connection: Connection, kind: number, reader: ByteReader): Joined | undefined {
    const [min, max] = [reader.read(), reader.read()];
    if (kind !== KIND_HELLO || !reader.ok) throw violation('a malformed greeting');
    const version = Math.min(max, this.versionMax);
    if (version < Math.max(min, VERSIONS.member.oldest)) {
      this.#refuse(channel, otherVersion(this.#db, min, max));
      return undefined;
    }
    const hello = HELLO.read(reader);
    if (!reader.ok || !MEMBER_ID.test(hello.member)) throw violation('a malformed greeting');
    const isEncrypted = this.#db.parts.env.encryption !== undefined;
    if (isEncrypted !== (hello.settings.encrypted === true)) {
      const reason = isEncrypted ? 'key-missing' : 'not-encrypted';
      this.#refuse(channel, keyError(this.#db.workdir, 'encryptionKey', reason));
      return undefined;
    }
    const earlier = this.#members.get(hello.member);
    if (earlier !== undefined) this.#forget(earlier);
    const member = new ConnectedMember(channel, connection, hello.member, hello.sinceMs, version);
    const joined = {
      member,
      calls: new CallServer(this.#db, this.#writes, member, this.#shared),
      isWelcomed: false,
    };
    this.#members.set(hello.member, joined);
    this.#welcome(joined, version, hello).catch((error: unknown) => {
      this.#refuse(channel, error);
      this.#onLeft(joined);
    });
    return joined;
  }

  async #welcome(joined: Joined, version: number, hello: Hello): Promise<void> {
    const { member, sinceMs, settings } = hello;
    const { parts, options } = this.#db;
    const { queue, publisher } = this.#writes;
    const { channel } = joined.member;
    // The writes of the member's earlier connection must be visible, or their receipts would be missed. A receipt
    // acknowledges its write, so they must be synced too.
    await queue.untilPlacedSynced().catch(() => undefined);
    parts.tree.checkManifest();
    if (sinceMs >= this.#startedMs) this.#retireIfFailed();
    if (channel.isClosed || this.retired.aborted) return;
    const storing = this.#apply(settings);
    if (storing !== undefined) {
      await storing;
      if (channel.isClosed || this.retired.aborted) return;
    }
    publisher.restore(this.#site);
    publisher.refresh();
    const receipts = this.#receiptsOf(member);
    channel.frames.bytesMax = FRAME_BYTES_MAX;
    WELCOME.write(channel.begin(KIND_WELCOME), {
      version,
      pid: parts.env.host.pid,
      host: this.#host,
      isNew: this.#db.recovery.isNew,
      identity: parts.tree.manifest.identity,
      seq: queue.visibleSeq,
      options: Object.fromEntries(Object.entries(options).map(([name, value]) => [name, optionText(value)])),
      receipts,
    });
    joined.isWelcomed = true;
    this.#sendRanks();
  }

  /**
   * @throws IoError if a file was lost and earlier members remain. A recovery would take away the rows that only they
   * can still read.
   */
  #retireIfFailed(): void {
    const failure = this.#db.parts.failure();
    if (failure === undefined) return;
    const loss = lostFileIn(failure);
    if (loss !== undefined && [...this.#members.values()].some(({ isWelcomed }) => isWelcomed)) throw loss;
    this.#retirement.abort();
  }

  /** Returns a promise if settings have yet to be stored. @throws NokvError NOKV_INVALID; IoError */
  #apply({ encrypted: _, ...settings }: Hello['settings']): Promise<void> | undefined {
    const { upgradeFormat, ...retention } = settings;
    resolveOptions(settings);
    const { tree, core } = this.#db.parts;
    const configure = (): Promise<void> | undefined => core.history.configure(retention as object);
    return upgradeFormat === true ? tree.upgradeFormat().then(configure) : configure();
  }

  #receiptsOf(member: string): StoredReceipt[] {
    const inFamily = { columnFamily: SYSTEM_FAMILY };
    return [...this.#db.scan({ prefix: receiptPrefixOf(member), ...inFamily })].flatMap(({ key }) => {
      const entry = this.#db.getEntry(key, inFamily);
      if (entry === undefined) return [];
      const { version: seq, value } = entry;
      // Only a failed sync leaves such a receipt.
      const isInDoubt = seq > this.#writes.queue.syncedSeq;
      return [{ seq, value: isInDoubt ? receiptInDoubt(value, this.#db.parts.failure()) : value }];
    });
  }

  #refuse(channel: Channel, error: unknown): void {
    writeFailure(channel.begin(KIND_REFUSAL), error);
    this.#channels.delete(channel);
    channel.end();
  }

  #onRequest({ member, calls, isWelcomed }: Joined, kind: number, reader: ByteReader): void {
    const writes = this.#writes;
    if (!isWelcomed) throw violation('a request before the welcome');
    if (kind === KIND_WRITE) writes.onWrite(member, reader);
    else if (kind === KIND_RESERVE) writes.onReserve(member, reader);
    else if (kind === KIND_RELEASE) writes.grants.end(writes.grants.find(member, reader.read()));
    else if (kind === KIND_CALL) calls.onCall(reader);
    else throw violation('an unknown message');
  }

  #onLeft(joined: Joined): void {
    if (this.#members.get(joined.member.memberId) !== joined) return;
    this.#forget(joined);
    this.#sendRanks();
    void this.#site.sweep();
    this.#sweepStaged(joined.member.memberId);
  }

  #sweepStaged(left?: string): void {
    this.#shared.ingests.sweep((member) => this.#members.has(member), left);
  }

  #forget({ member, calls }: Joined): void {
    if (!member.isClosed) member.channel.close();
    this.#channels.delete(member.channel);
    this.#members.delete(member.memberId);
    this.#writes.scheduler.remove(member);
    this.#writes.grants.endAllOf(member);
    calls.close();
  }

  /**
   * The member that has run longest is likely to stay, so it takes over first. The host comes last, as it usually ends
   * with the owner.
   */
  #sendRanks(): void {
    const members = [...this.#members.values()].filter(({ isWelcomed }) => isWelcomed).map(({ member }) => member);
    const orderOf = ({ memberId, sinceMs }: ConnectedMember): number =>
      memberId === this.#host ? Number.MAX_SAFE_INTEGER : sinceMs;
    members.sort((a, b) => orderOf(a) - orderOf(b));
    for (const [rank, { channel }] of members.entries()) {
      if (!channel.isCongested) channel.begin(KIND_RANK).varint(rank);
    }
  }

  /**
   * The history that the owner keeps without watchers would pin the newest segments of the value log. Another member
   * may need it for a watch whose first pull has not arrived, while the pulls of the only member precede its call or
   * write.
   */
  async #dropShortHistory(): Promise<void> {
    const isAlone = (await this.#site.livingMembers()).length === 1 && this.#members.size === 1;
    // The owner may have closed the database meanwhile, and must then delete nothing.
    this.#db.parts.writeQueueOrThrow('compact');
    this.#writes.publisher.refresh();
    await this.#db.parts.core.history.expire(isAlone);
  }

  /** After a takeover, a member may live without having connected yet, so the announcements count too. */
  async #oldestVersion(): Promise<number> {
    if (await this.#site.hasOlderMember()) return VERSIONS.member.oldest;
    return Math.min(this.versionMax, ...Array.from(this.#members.values(), ({ member }) => member.version));
  }

  readonly #tick = (): void => {
    const { env, core } = this.#db.parts;
    this.#timer = env.clock.setTimer(TICK_MS, this.#tick);
    this.#writes.publisher.restoreOnTick(this.#site);
    this.#writes.publisher.tick();
    void core.history.expire(false);
    const isBeat = ++this.#ticks % (HEARTBEAT_MS / TICK_MS) === 0;
    if (this.#ticks % SWEEP_TICKS === 0) this.#sweepStaged();
    for (const { member, calls, isWelcomed } of this.#members.values()) {
      calls.poke();
      if (isBeat && isWelcomed && !member.channel.isCongested) member.channel.begin(KIND_HEARTBEAT);
    }
  };
}

function otherVersion({ workdir, parts }: Db, min: number, max: number): FormatError {
  const message = `Cannot join ${workdir}: its owner, process ${parts.env.host.pid}, runs an incompatible release of nokv`;
  const file = parts.env.fs.join(workdir, OWNER_SOCKET_NAME);
  const { oldest, newest } = VERSIONS.member;
  const error = new FormatError(message, { file, found: `${oldest} to ${newest}`, supported: `${min} to ${max}` });
  return Object.assign(error, { hint: UPGRADE_HINT });
}
