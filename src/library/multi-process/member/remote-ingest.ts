/**
 * The ingest of a member. The owner may be another user, so only the member touches the caller's files:
 *
 * 1. The member verifies the files, and links or copies them into the workdir under staged names.
 * 2. The owner ingests the staged files exactly once, and removes them (owner/ingest-server.ts).
 * 3. With `move`, the member removes the sources.
 *
 * A staged file is thus never the only copy of its rows, and an owner may remove it whenever the member is not
 * connected.
 */

import { rangeError } from '../../../base/errors.js';
import type { PlacedTable } from '../../../engine/external/ingest-job.js';
import {
  checkForeign,
  checkRequest,
  ingestedTableOf,
  type IngestOptions,
  type IngestResult,
  placeSources,
  removeSources,
} from '../../../engine/external/ingest-sources.js';
import { removeTablesLater } from '../../../engine/external/remove-tables.js';
import { stagedPrefix } from '../../../engine/files/file-names.js';
import { settledFile } from '../../../engine/files/settled-path.js';
import type { DbParts } from '../../../engine/parts.js';
import { type Ingested, STAGED_FILES_MAX } from '../calls.js';
import type { RequestWriter } from './request-writer.js';

export class RemoteIngester {
  readonly #parts: DbParts;
  readonly #member: string;
  #ingests = 0;

  /** `member` is the id of the member. */
  constructor(parts: DbParts, member: string) {
    this.#parts = parts;
    this.#member = member;
  }

  /** @throws as Db.ingest */
  async ingest(paths: readonly string[], options: IngestOptions): Promise<IngestResult> {
    const { move = false, verify = true, signal } = checkRequest(paths, options);
    signal?.throwIfAborted();
    const parts = this.#parts;
    parts.writer('ingest');
    parts.core.member?.catchUp();
    if (paths.length === 0) return { tables: [], seq: parts.visibleSeq(), leftBehind: [] };
    if (paths.length > STAGED_FILES_MAX) {
      throw rangeError(`Cannot ingest more than ${STAGED_FILES_MAX} files at once with multiProcess`);
    }
    // The paths are resolved now, but reported as the caller spelled them.
    const given = [...paths];
    const sources = given.map((path) => settledFile(parts.env.fs, path));
    for (;;) {
      const [placed, ingested] = await this.#attempt(sources, { move, verify, signal });
      if (ingested === undefined) continue;
      const { firstNumber, seqBase, levels } = ingested;
      return {
        tables: placed.map(({ meta }, i) =>
          ingestedTableOf(given[i] as string, meta, firstNumber + i, levels[i] as number),
        ),
        seq: seqBase + placed.reduce((seq, { meta }) => Math.max(seq, meta.maxSeq), 0),
        leftBehind: move ? await removeSources(parts.env, placed, given) : [],
      };
    }
  }

  /** The second result is undefined if an owner has removed the staged files without ingesting them. */
  async #attempt(
    paths: readonly string[],
    { move, verify, signal }: { move: boolean; verify: boolean; signal: AbortSignal | undefined },
  ): Promise<[readonly PlacedTable[], Ingested | undefined]> {
    const parts = this.#parts;
    const { env, workdir } = parts;
    const [stagedMs, number] = [env.clock.nowMs(), ++this.#ingests];
    const prefix = stagedPrefix({ member: this.#member, stagedMs }, number);
    const sources = paths.map((path, i) => ({
      path,
      target: env.fs.join(workdir, `${prefix}${i}.sst`),
    }));
    const placed = await placeSources(parts, { sources, isLinked: move, isVerified: verify }, signal);
    try {
      signal?.throwIfAborted();
      const writer = parts.writer('ingest') as RequestWriter;
      parts.core.member?.catchUp();
      for (const table of placed) checkForeign(parts.tree, table);
      const request = { stagedMs, number, files: placed.length, verify, sentMs: env.clock.nowMs() };
      return [placed, await writer.call('ingest', request)];
    } catch (error) {
      const targets = placed.map(({ target }) => target);
      await removeTablesLater(
        env,
        targets.filter((path) => env.fs.lstat(path) !== undefined),
      );
      throw error;
    }
  }
}
