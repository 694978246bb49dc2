/**
 * Reads the change history from the files of a workdir that no process has open for writing. It takes no lock and
 * writes nothing. The caller must make sure that no writer has run during `open`, because the end of a live WAL may
 * hold writes that are not acknowledged.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { placeOf, tokenOf } from '../../engine/changes/place.js';
import { syncLogsOf } from '../../engine/copy/sync-logs.js';
import type { OpenWatch } from '../../engine/core/member-link.js';
import { Db } from '../../engine/db.js';
import { walName } from '../../engine/files/file-names.js';
import { resolveOptions } from '../../engine/options.js';
import { openReadOnlyCore } from '../../engine/recovery/read-only-core.js';
import { unlockWorkdir } from '../../engine/unlock-workdir.js';
import { visibleEnd } from '../../engine/watch/hub.js';
import { endOf, LogReader } from '../../engine/watch/log-reader.js';
import { Watcher } from '../../engine/watch/watcher.js';

/** The end of a database at a time when it had no writer. */
export interface StoredEnd {
  readonly identity: string;
  readonly seq: number;
  /** Undefined if the last writer has kept no history. */
  readonly token: string | undefined;
}

export class StoredChanges {
  readonly #db: Db;

  private constructor(db: Db) {
    this.#db = db;
  }

  /** @throws (rejects) the errors of a read-only `open`; IoError if the WAL cannot be synced */
  static async open(env: Env, workdir: string): Promise<StoredChanges> {
    const given = { readOnly: true };
    const options = resolveOptions(given, env);
    const core = await openReadOnlyCore(unlockWorkdir(env, workdir), workdir, options, given, true);
    try {
      const recovered = core.sealed.map((memtable) => ({
        fileNumber: memtable.logNumber,
        path: env.fs.join(workdir, walName(memtable.logNumber)),
        memtable,
        bytes: memtable.cursor,
        isLost: false,
      }));
      core.history.loadLedger(recovered, core.lastSeq);
      const db = new Db(env, workdir, options, core);
      // The last writer may have been killed between a write and its sync.
      await syncLogsOf(db.parts);
      return new StoredChanges(db);
    } catch (error) {
      // A failure to close is only a consequence of the original error, so it is not reported.
      await core.close(core.lastSeq).catch(() => undefined);
      throw error;
    }
  }

  get end(): StoredEnd {
    const { parts } = this.#db;
    const { core, tree } = parts;
    const place = core.sealed.length === 0 ? undefined : visibleEnd(parts, new LogReader(parts));
    const token = place !== undefined && core.history.covers(place) ? tokenOf(place) : undefined;
    return { identity: tree.manifest.identity, seq: core.lastSeq, token };
  }

  /**
   * Returns the token from which to read the changes since an earlier end. It is undefined if there are none, and the
   * database still keeps no history. This method may be used beside a writer.
   * @throws NokvError NOKV_NOT_FOUND if another database has replaced the earlier one, NOKV_HISTORY_GONE if changes are
   * missing
   */
  tokenAfter({ identity, seq, token }: StoredEnd): string | undefined {
    const { parts, workdir } = this.#db;
    const { history, lastSeq } = parts.core;
    if (identity !== parts.tree.manifest.identity) {
      throw new NokvError('NOKV_NOT_FOUND', 'Cannot watch: the workdir was replaced', {
        details: { workdir },
        hint: 'Start a new watch',
      });
    }
    const place = token === undefined ? undefined : placeOf(token);
    if (place !== undefined && history.covers(place) && endOf(parts, place.log) !== undefined) return token;
    const log = history.segmentAfter(seq);
    if (log !== undefined && endOf(parts, log) !== undefined) return tokenOf(new LogReader(parts).enter(log));
    if (seq === lastSeq) return undefined;
    const message = 'Cannot watch: the database has not kept the changes of its last writer';
    throw new NokvError('NOKV_HISTORY_GONE', message, { details: { token: token ?? null } });
  }

  /**
   * Returns a watch that delivers the changes after the token, and then ends. A bad token is reported by its `next`.
   */
  watch(range: EncodedRange, after: string, signal: AbortSignal): OpenWatch {
    const { parts } = this.#db;
    // Without a history, the watcher refuses every token before it uses this position.
    const visible = placeOf(this.end.token ?? after);
    const source = { visible, isFinal: true, add: () => undefined, remove: () => undefined };
    return new Watcher(parts, source, range, { after, signal, isTransient: true });
  }

  close(): Promise<void> {
    return this.#db.close();
  }
}
