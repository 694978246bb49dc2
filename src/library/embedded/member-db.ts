/**
 * The backend of a database with the option `multiProcess`. It is a read-only engine that follows the owner
 * (src/library/multi-process), and this class sends the owner the calls that need the workdir's lock. Programs without
 * the option never load this file.
 */

import {
  type BackUp,
  type BackupFollower,
  type FollowBackupOptions,
  followSource,
} from '../../backup/log/follow-database.js';
import { checkNames, NAMES } from '../../base/arguments/option-names.js';
import { checkMayCreatePlain, withKeys, withoutKeys } from '../../base/encryption-keys/keys.js';
import type { Env } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import { checkRatio, type CollectOptions, type SegmentReport } from '../../engine/compaction/gc-picker.js';
import type { Core } from '../../engine/core/core.js';
import type { IngestOptions, IngestResult } from '../../engine/external/ingest.js';
import { hasDatabase } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { type OpenOptions, resolveOptions } from '../../engine/options.js';
import { openFor } from '../../engine/recovery/recovery.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import type { Stats } from '../../engine/stats.js';
import { unlockWorkdir } from '../../engine/unlock-workdir.js';
import { Member } from '../multi-process/member/member.js';
import { OwnerStats } from '../multi-process/member/owner-stats.js';
import { RemoteIngester } from '../multi-process/member/remote-ingest.js';
import { RemoteSource } from '../multi-process/member/remote-source.js';
import type { RequestWriter } from '../multi-process/member/request-writer.js';
import { BackendDb } from './backend-db.js';
import { ingestTables } from './ingest/ingest-tables.js';

class MemberDb extends BackendDb {
  readonly #member: Member;
  /** These two are undefined in a read-only member. */
  readonly #ingester: RemoteIngester | undefined;
  readonly #ownerStats: OwnerStats | undefined;
  #followers = 0;

  constructor(env: Env, core: Core, member: Member, isReadOnly: boolean) {
    core.member = member;
    core.report.isNew = member.hasCreated;
    super(env, core.workdir, { ...core.options, readOnly: isReadOnly }, core);
    this.#member = member;
    const { id, writer } = member;
    this.#ingester = id === undefined ? undefined : new RemoteIngester(this.parts, id);
    this.#ownerStats = writer && new OwnerStats(env.clock, writer);
  }

  override get handle(): DbHandle {
    throw new NokvError('NOKV_INVALID', 'Cannot share reads: the database is open with multiProcess', {
      hint: 'Open the workdir with multiProcess in the worker thread too',
    });
  }

  /** Every read does this by itself. */
  override refresh(): boolean {
    if (this.isClosed) throw new ClosedError('refresh');
    const before = this.parts.visibleSeq();
    this.#member.catchUpWithAll();
    return this.parts.visibleSeq() > before;
  }

  override async flush(): Promise<void> {
    await this.#writer('flush').call('flush', undefined);
  }

  override async compact(): Promise<void> {
    await this.#writer('compact').call('compact', undefined);
  }

  override async collectValueLog(options: CollectOptions = {}): Promise<SegmentReport[]> {
    checkNames(options, NAMES.collect);
    const { ratio = this.options.valueLogGcRatio, dryRun } = options;
    checkRatio(ratio);
    return this.#writer('collectValueLog').call('collectValueLog', {
      ratio,
      dryRun: dryRun === true,
    });
  }

  override ingest(paths: readonly string[], options: IngestOptions = {}): Promise<IngestResult> {
    const ingester = this.#ingester;
    if (ingester === undefined) return super.ingest(paths, options);
    const { tasks } = this.#member;
    return ingestTables(this, paths, options, (files, own) => {
      const running = ingester.ingest(files, own);
      tasks.add(running);
      return this.parts.unqueued.afterClears(running.finally(() => tasks.delete(running)));
    });
  }

  override async followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower> {
    let source: RemoteSource | undefined;
    const openSource = (backUp: BackUp): RemoteSource =>
      (source = new RemoteSource(this.parts, this.#writer('follow'), ++this.#followers, backUp));
    const follower = await followSource(this.parts, openSource, target, options);
    (source as RemoteSource).priority = 'background';
    return follower;
  }

  override stats(): Stats {
    const own = super.stats();
    return this.#ownerStats?.addTo(own) ?? own;
  }

  override settle(): Promise<void> {
    return this.openWatches.settle(async () => {
      this.parts.unqueued.callGroup?.seal();
      if (!this.isClosed) await this.#member.writer?.call('settle', undefined);
    });
  }

  override async untilUnthrottled(): Promise<void> {
    if (!this.isClosed) await this.#member.writer?.call('untilUnthrottled', undefined);
  }

  /** @throws ClosedError, ReadOnlyError */
  #writer(call: string): RequestWriter {
    return this.parts.writer(call) as RequestWriter;
  }
}

/** @throws the errors of `open` */
export async function openMember(user: Env, given: string, options: OpenOptions): Promise<BackendDb> {
  const { readOnly, createIfMissing } = resolveOptions(options);
  const workdir = settledPath(user.fs, given);
  if (user.memberSite === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot open ${given} with multiProcess: no other process can reach it`, {
      details: { workdir: given, option: 'multiProcess' },
      hint: 'Leave out the option for a database in memory',
    });
  }
  const keyed = withKeys(user, options);
  // A key that does not fit must fail before the process joins, because a join may change the settings of the workdir.
  const dataKey = unlockWorkdir(keyed, workdir).encryption?.dataKey;
  const mayCreate = createIfMissing && !readOnly && !hasDatabase(user.fs, workdir);
  if (mayCreate) checkMayCreatePlain(keyed, 'encryptionKey', workdir);
  const site = await user.memberSite(workdir, user);
  const env = { ...keyed, clock: site.clock ?? user.clock, dataKey };
  const member = new Member(env, site, workdir, withoutKeys(options));
  let db: BackendDb | undefined;
  try {
    db = await openFor(env, workdir, await member.join(), (core) => new MemberDb(env, core, member, readOnly));
    env.dataKey = db.parts.env.encryption?.dataKey;
    await member.attach(db.parts);
    return db;
  } catch (error) {
    // A failure to close is only a consequence of the original error, so it is not reported.
    await (db ?? member).close().catch(() => undefined);
    throw error;
  }
}
