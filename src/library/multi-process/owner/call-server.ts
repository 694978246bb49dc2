/** Executes the calls of one member (calls.ts), and holds what they have left open. */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import type { Db } from '../../../engine/db.js';
import {
  type ArgumentOf,
  type CallName,
  CALLS,
  type CallType,
  PROGRESS,
  type Pull,
  type Pulled,
  type ResultOf,
} from '../calls.js';
import { KIND_PROGRESS, violation, WATCHES_MAX } from '../protocol.js';
import type { OpenRequest, ConnectedMember } from './connected-member.js';
import { Feed } from './feed.js';
import type { IngestServer } from './ingest-server.js';
import type { LogServer } from './log-server.js';
import type { Writes } from './writes.js';

/** The limit on the open calls of a member: a pull and an end for each watch, and the window of ordered requests. */
const CALLS_MAX = 4 * WATCHES_MAX;

type Handlers = {
  readonly [Name in CallName]: (argument: ArgumentOf<Name>) => ResultOf<Name> | Promise<ResultOf<Name> | void> | void;
};

/** The parts of the owner that serve the calls of all members. */
export interface SharedServers {
  readonly ingests: IngestServer;
  readonly log: LogServer;
  /**
   * Drops the history that the owner keeps without watchers, if no member can need it. The memtables must be flushed.
   */
  readonly dropShortHistory: () => Promise<void>;
  /** Resolves to the oldest protocol version that a member may have. */
  readonly oldestVersion: () => Promise<number>;
}

export class CallServer {
  readonly #db: Db;
  readonly #writes: Writes;
  readonly #member: ConnectedMember;
  readonly #shared: SharedServers;
  readonly #feeds = new Map<number, Feed>();
  #calls = 0;

  readonly #handlers: Handlers = {
    sync: () => this.#db.sync(),
    untilSynced: () => this.#writes.queue.untilSynced(),
    flush: () => this.#db.flush(),
    compact: async () => {
      await this.#dropShortHistory();
      await this.#db.compact();
    },
    settle: async () => {
      await this.#db.settle();
      // The member now waits until its watches have passed the settled writes.
      this.poke();
    },
    untilUnthrottled: () => this.#db.untilUnthrottled(),
    collectValueLog: async (options) => {
      if (options.dryRun !== true) await this.#dropShortHistory();
      return this.#db.collectValueLog(options);
    },
    pull: (pull) => this.#pull(pull),
    unwatch: (id) => {
      this.#feeds.get(id)?.end();
      this.#feeds.delete(id);
    },
    ingest: (request) => this.#shared.ingests.ingest(this.#member.memberId, request),
    stats: () => this.#db.stats(),
    oldestVersion: () => this.#shared.oldestVersion(),
    claimLog: (follower) => this.#shared.log.claim(this.#member, follower),
    keepLog: (follower) => this.#shared.log.keep(this.#member, follower),
    startLog: (request) => this.#shared.log.start(this.#member, request),
    readLog: (request) => this.#shared.log.read(this.#member, request),
    releaseLog: (follower) => this.#shared.log.release(this.#member, follower),
  };

  constructor(db: Db, writes: Writes, member: ConnectedMember, shared: SharedServers) {
    this.#shared = shared;
    this.#db = db;
    this.#writes = writes;
    this.#member = member;
  }

  /** @throws NokvError NOKV_REFUSED if the call is malformed */
  onCall(reader: ByteReader): void {
    const start = reader.at;
    const [id, name] = [reader.read(), reader.text()];
    if (!Object.hasOwn(CALLS, name) || ++this.#calls > CALLS_MAX) throw violation('an unknown call, or too many calls');
    const type = CALLS[name as CallName] as CallType<unknown, unknown>;
    const argument = type.argument.read(reader);
    if (!reader.ok) throw violation('a malformed call');
    const openRequest = this.#member.open(id, reader.at - start, 0);
    const run = (): boolean => {
      void this.#execute(openRequest, name as CallName, argument);
      return true;
    };
    if (type.isOrdered) this.#writes.scheduler.add(this.#member, { run }, false);
    else run();
  }

  /**
   * Continues the watches after the member's connection was congested, and reports their progress. All idle watches
   * share one message. It is written at once, so it precedes the responses to their open pulls.
   */
  poke(): void {
    const { channel } = this.#member;
    if (channel.isCongested) return;
    const watches: number[] = [];
    let token: string | undefined;
    this.#feeds.forEach((feed, id) => {
      feed.resume();
      if (!feed.isIdle) feed.sendToken();
      else if ((token ??= feed.token) !== undefined && feed.advance(token)) watches.push(id);
    });
    if (token !== undefined && watches.length > 0) PROGRESS.write(channel.begin(KIND_PROGRESS), { token, watches });
  }

  close(): void {
    for (const feed of this.#feeds.values()) feed.end();
    this.#feeds.clear();
    this.#shared.log.release(this.#member);
  }

  async #execute(openRequest: OpenRequest, name: CallName, argument: unknown): Promise<void> {
    const type = CALLS[name] as CallType<unknown, unknown>;
    try {
      const result = await (this.#handlers[name] as (argument: unknown) => unknown)(argument);
      // The member's next read must see the files that the call has left.
      if (type.isOrdered) this.#writes.publisher.refresh();
      const writer = new ByteWriter();
      type.result.write(writer, result);
      this.#member.succeed(openRequest, 0, writer.bytes.subarray(0, writer.length));
    } catch (error) {
      this.#member.fail(openRequest, error);
    }
    this.#calls--;
  }

  #pull(pull: Pull): Promise<Pulled | undefined> {
    let feed = this.#feeds.get(pull.watch);
    if (feed === undefined) {
      if (this.#feeds.size >= WATCHES_MAX) throw violation('too many watches');
      this.#feeds.set(pull.watch, (feed = new Feed(this.#db.parts, this.#member, pull)));
    }
    return feed.pull();
  }

  async #dropShortHistory(): Promise<void> {
    await this.#db.flush();
    await this.#shared.dropShortHistory();
  }
}
