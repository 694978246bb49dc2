/**
 * The owner's side of an ingest (member/remote-ingest.ts). A member sends only numbers, from which the owner builds the
 * names of the staged files, so the owner opens nothing outside the workdir.
 *
 * The manifest edit of an ingest also adds a table with a receipt, which therefore exists if and only if the ingest has
 * happened. A call that is repeated after a takeover is answered from it. Its key is `receipt/` and the prefix of the
 * staged names, and its value is the number of the first table in decimal digits.
 */

import { SYSTEM_FAMILY } from '../../../base/arguments/families.js';
import { IoError, NokvError } from '../../../base/errors.js';
import { directorySync } from '../../../base/files/sync-steps.js';
import { MIB } from '../../../base/limits.js';
import type { Db } from '../../../engine/db.js';
import type { Ingester } from '../../../engine/external/ingest.js';
import { writeSystemRows } from '../../../engine/external/system-rows.js';
import { ROW_SEQ } from '../../../engine/external/table-writer.js';
import { parseStagedName, STAGED_MS_MAX, stagedPrefix } from '../../../engine/files/file-names.js';
import { RECEIPT_PREFIX } from '../../../engine/receipt-keys.js';
import type { Ingest, Ingested } from '../calls.js';
import { PROOF_MS, RECEIPT_MS, receiptPut } from '../receipts.js';

export class IngestServer {
  readonly #db: Db;
  /**
   * By the prefix of the staged names. A member that connects again repeats its call while the ingest may still run.
   */
  readonly #running = new Map<string, Promise<Ingested | undefined>>();

  constructor(db: Db) {
    this.#db = db;
  }

  /** Resolves to undefined if a staged file is missing, and nothing was ingested. @throws as Db.ingest */
  ingest(member: string, request: Ingest): Promise<Ingested | undefined> {
    const prefix = stagedPrefix({ member, stagedMs: request.stagedMs }, request.number);
    return this.#running.getOrInsertComputed(prefix, () =>
      this.#run(prefix, request).finally(() => this.#running.delete(prefix)),
    );
  }

  /** Removes the staged files of the member that has `left`, and the old ones of members that are not connected. */
  sweep(isConnected: (member: string) => boolean, left?: string): void {
    const oldestMs = this.#db.parts.env.clock.nowMs() - STAGED_MS_MAX;
    const running = [...this.#running.keys()];
    void this.#remove((name) => {
      const staged = parseStagedName(name);
      if (staged === undefined || running.some((prefix) => name.startsWith(prefix))) return false;
      return staged.member === left || (staged.stagedMs < oldestMs && !isConnected(staged.member));
    });
  }

  async #run(prefix: string, request: Ingest): Promise<Ingested | undefined> {
    const isOwn = (name: string): boolean => name.startsWith(prefix) && parseStagedName(name) !== undefined;
    // A sweep may still be deleting the files of this member, which then stages them again.
    await this.#db.parts.tree.remover.drained();
    const ingested = this.#recall(prefix, request) ?? (await this.#ingest(prefix, request));
    // Recovery takes a staged file for proof that its ingest was never acknowledged (engine/recovery/orphans.ts).
    await this.#remove(isOwn);
    return ingested;
  }

  /**
   * Returns the result of an ingest that has happened. @throws NokvError NOKV_TIMEOUT if its receipt may have expired
   */
  #recall(prefix: string, { files, sentMs }: Ingest): Ingested | undefined {
    const { env, tree } = this.#db.parts;
    const receipt = this.#db.getEntry(RECEIPT_PREFIX + prefix, { columnFamily: SYSTEM_FAMILY });
    if (receipt === undefined) {
      if (env.clock.nowMs() - sentMs > PROOF_MS) throw forgotten();
      return undefined;
    }
    const firstNumber = Number(Buffer.from(receipt.value).toString());
    // A table that compaction has rewritten since then is reported in level 0.
    const levels = Array.from({ length: files }, () => 0);
    for (const [level, metas] of tree.manifest.version.levels.entries()) {
      for (const { fileNumber } of metas) {
        if (levels[fileNumber - firstNumber] !== undefined) levels[fileNumber - firstNumber] = level;
      }
    }
    return { firstNumber, seqBase: receipt.version - ROW_SEQ, levels };
  }

  async #ingest(prefix: string, { files, verify }: Ingest): Promise<Ingested | undefined> {
    const { env, tree, workdir } = this.#db.parts;
    const paths = Array.from({ length: files }, (_, i) => env.fs.join(workdir, `${prefix}${i}.sst`));
    for (const path of paths) {
      const found = env.fs.lstat(path);
      if (found === undefined) return undefined;
      if (!found.isFile) throw notRegular(path);
    }
    const firstNumber = tree.reserveFileNumbers(files + 1);
    const isReceipt = (name: string): boolean => name.startsWith(`${prefix}receipt-`);
    // An earlier owner may have left its table.
    await this.#remove(isReceipt);
    try {
      const sources = [...paths, ...(await this.#writeReceipt(prefix, firstNumber))].map((path, i) => ({
        path,
        target: tree.tablePath(firstNumber + i),
        mayBeSystem: i === files,
      }));
      const ingester = this.#db.ingester as Ingester;
      const { addTables } = await ingester.ingestChecked(sources, firstNumber, verify);
      const levels = addTables.slice(0, files).map(({ level }) => level);
      return { firstNumber, seqBase: addTables[0]?.meta.seqBase as number, levels };
    } catch (error) {
      // The member removes its own files.
      if (tree.manifest.failure === undefined) await this.#remove(isReceipt);
      throw error;
    }
  }

  #writeReceipt(prefix: string, firstNumber: number): Promise<readonly string[]> {
    const { env, workdir, options } = this.#db.parts;
    const { blockBytes, filterBitsPerKey } = options;
    const table = { blockBytes, filterBitsPerKey, compression: 'none' } as const;
    const plan = { directory: workdir, name: `${prefix}receipt`, table, tableBytes: MIB };
    const row = receiptPut(Buffer.from(RECEIPT_PREFIX + prefix), Buffer.from(String(firstNumber)));
    return writeSystemRows(env, plan, [{ ...row, expiresAt: env.clock.nowMs() + RECEIPT_MS }]);
  }

  /** Removes files durably. A failure is only logged, and a later sweep tries again. */
  async #remove(isChosen: (name: string) => boolean): Promise<void> {
    const { env, tree, workdir } = this.#db.parts;
    try {
      const paths = env.fs
        .list(workdir)
        .filter(isChosen)
        .map((name) => env.fs.join(workdir, name));
      if (paths.length === 0) return;
      for (const path of paths) tree.remover.remove(path);
      await tree.remover.drained();
      await directorySync(env.fs, workdir).sync();
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      env.log.write('warn', 'staged tables not removed', { message: error.message });
    }
  }
}

function notRegular(file: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot ingest ${file}: it is not a regular file`, {
    details: { file, offset: 0 },
  });
}

function forgotten(): NokvError {
  return new NokvError(
    'NOKV_TIMEOUT',
    'Cannot tell whether an ingest has happened: it has waited too long for an owner',
    {
      outcome: 'unknown',
      hint: 'This process was suspended for a long time. Read the rows to see whether they were ingested',
    },
  );
}
