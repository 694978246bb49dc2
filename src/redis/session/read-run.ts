/**
 * Submits the consecutive reads of a pipeline to a cluster as one closure, which is called a run. A closure of its own would cost each of
 * these commands more than its read. A leader gets the run as a transaction.
 *
 * A run must succeed wherever its commands would. If it is large, has to write, or needs PD during an outage, the backend therefore
 * divides it. Its commands then run separately, and the client's later commands wait for them as they would for the run.
 */
import { MIB } from '../../base/limits.js';
import type { ClosureScope, Work } from '../closure-runner.js';
import { type DataCommand, runData } from '../command.js';
import { keyArguments } from '../key-positions.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { rowKeyOf } from '../keyspace/row-keys.js';
import { OVERSIZED } from '../oversized.js';
import { ownArguments } from '../protocol/own-arguments.js';
import { kept, RedisError, type Reply } from '../protocol/reply.js';
import { commandProgram, type Step, transactionProgram } from '../remote/programs.js';
import type { Client, Entry } from './client.js';
import type { Replies } from './replies.js';
import { heldBytesOf, type ReplySlot } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

/** Fewer reads run separately. They would gain little, and may reach their leaders without PD (backend/leader/lanes.ts). */
export const RUN_READS_MIN = 8;
export const RUN_READS_MAX = 64;
/** A command with more arguments joins no run. */
const ARGUMENTS_MAX = 8;
/** A run is divided when its replies exceed this size. */
const REPLY_BYTES_MAX = 64 * MIB;

interface Read {
  readonly entry: { readonly command: DataCommand };
  readonly args: readonly Buffer[];
  readonly slot: ReplySlot;
}

export class ReadRuns {
  readonly #client: Client;
  readonly #server: SessionHost;
  readonly #replies: Replies;
  /** The reads that have their place among the replies, but have not been submitted. */
  #reads: Read[] = [];

  constructor(client: Client, server: SessionHost, replies: Replies) {
    this.#client = client;
    this.#server = server;
    this.#replies = replies;
  }

  /** True if `add` may take a command. Tracking and MONITOR need the commands one by one. */
  accepts({ isShortRead }: Entry, args: readonly Buffer[]): boolean {
    const { backend, monitors } = this.#server;
    if (!isShortRead || backend.relay === undefined || args.length > ARGUMENTS_MAX) return false;
    return this.#client.tracker === undefined && !monitors.isUsed;
  }

  add(entry: Entry, args: readonly Buffer[]): void {
    const slot = this.#replies.reserve(entry, heldBytesOf(args));
    if (this.#reads.push({ entry: entry as Read['entry'], args, slot }) === RUN_READS_MAX)
      this.submit();
  }

  /** Must be called before the client runs any other command, and at the end of its turn. */
  submit(): void {
    const reads = this.#reads;
    if (reads.length === 0) return;
    this.#reads = [];
    const client = this.#client;
    if (reads.length < RUN_READS_MIN) {
      for (const read of reads) void this.#runAlone(read, client, client);
      return;
    }
    // The client may have changed its database or its user by the time that the run is divided.
    const scope = { db: client.db, protocol: client.protocol, guard: client.guard };
    const divide = async (): Promise<Reply[]> => {
      const caller = {};
      await Promise.all(reads.map((read) => this.#runAlone(read, scope, caller)));
      return [];
    };
    const run = (keyspace: Keyspace): Reply[] => runAll(keyspace, reads);
    const program = { divide, ...transactionProgram(reads) };
    this.#update(reads, scope, client, { run, program }).then(
      (replies) => replies.forEach((reply, i) => reads[i]?.slot.onValue(reply)),
      (error: unknown) => reads.forEach(({ slot }) => slot.onError(error)),
    );
  }

  /** Resolves when the read has its reply. It never rejects. */
  #runAlone(read: Read, scope: ClosureScope, caller: object): Promise<void> {
    const { entry, slot } = read;
    const args = ownArguments(read.args);
    const work = {
      run: (keyspace: Keyspace): Reply => kept(runData(entry.command, keyspace, args)),
      program: commandProgram(entry.command, args),
    };
    return this.#update(work.program.steps, scope, caller, work).then(slot.onValue, slot.onError);
  }

  #update<T>(
    steps: readonly Step[],
    scope: ClosureScope,
    caller: object,
    work: Work<T>,
  ): Promise<T> {
    const { backend, bodies } = this.#server;
    const keys: Uint8Array[] = [];
    for (const { entry, args } of steps)
      for (const key of keyArguments(entry.command, args)) keys.push(rowKeyOf(scope.db, key));
    return Promise.resolve(
      bodies.run<T>(scope, work, (body, remote) => backend.update(keys, body, caller, remote)),
    );
  }
}

/**
 * The closure of a run. A command that misses a row does not stop the later ones, so that one fetch can get the rows of all of them.
 * @throws OVERSIZED; the first exception of a command that is not its reply
 */
function runAll(keyspace: Keyspace, reads: readonly Read[]): Reply[] {
  const replies: Reply[] = [];
  const failures: unknown[] = [];
  let bytes = 0;
  for (const { entry, args } of reads) {
    try {
      const reply = kept(runData(entry.command, keyspace, args));
      replies.push(reply);
      bytes += heldBytesOf(reply);
    } catch (error) {
      if (error instanceof RedisError) replies.push(error);
      else failures.push(error);
    }
    if (bytes > REPLY_BYTES_MAX) throw OVERSIZED;
  }
  if (failures.length > 0) throw failures[0];
  return replies;
}
