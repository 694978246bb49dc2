/**
 * The scrub of a store: it verifies the checksums of all files in the background, so that corruption in cold data is
 * repaired while the other replicas are still good. A corrupt manifest or WAL is written again from memory. All other
 * corruption goes to the store's repair.
 */

import type { Env } from '../../../base/env.js';
import type { CorruptionError } from '../../../base/errors.js';
import { MAGIC_RAFT } from '../../../base/record-log/record-log.js';
import type { FileScrub, ScrubFile } from '../../../engine/scrub/file-scrub.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { SweepLimits } from './sweep-limits.js';
import { Sweep } from './sweep.js';

export interface ScrubberHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly scrub: FileScrub;
  readonly log: RaftLogStore;
  /** False after the store has failed, when the state of its files is unknown. */
  isRunning(): boolean;
  onCorruption(error: CorruptionError): void;
}

export class Scrubber {
  readonly #host: ScrubberHost;
  readonly #sweep: Sweep;
  readonly #running: Promise<void>;
  readonly #counters = { files: 0, corrupt_files: 0, errors: 0 };

  constructor(host: ScrubberHost, limits: SweepLimits) {
    this.#host = host;
    this.#sweep = new Sweep(host.env.clock, limits);
    this.#running = this.#sweep.run(async (isDue) => {
      if (!host.isRunning()) return;
      for (const file of [...host.scrub.files(), ...this.#raftLogFiles()]) {
        if (isDue(file.fileNumber)) await this.#scrub(file);
      }
    });
  }

  get metrics(): object {
    return { ...this.#sweep.metrics, ...this.#counters };
  }

  /** Resolves when no job runs any more. Call it before the engine closes. */
  close(): Promise<void> {
    this.#sweep.close();
    this.#host.scrub.cancel();
    return this.#running;
  }

  /** The segment that is being written is verified as far as it is synced. */
  #raftLogFiles(): ScrubFile[] {
    const { log, scrub } = this.#host;
    return log.segmentFiles.map(({ fileNumber, path }) => {
      const isLive = (): boolean =>
        fileNumber <= log.position.fileNumber && log.segmentFiles.some((one) => one.fileNumber === fileNumber);
      const verify = () => {
        const bytes = fileNumber === log.position.fileNumber ? log.position.bytes : undefined;
        return scrub.verify({ type: 'log', path, magic: MAGIC_RAFT, bytes }, isLive);
      };
      return { fileNumber, verify };
    });
  }

  async #scrub(file: ScrubFile): Promise<void> {
    let isCorrupt = false;
    try {
      for await (const { bytes, errors } of file.verify()) {
        if (this.#sweep.isClosed || !this.#host.isRunning()) return;
        if (errors.length > 0) {
          if (!isCorrupt) this.#counters.corrupt_files++;
          isCorrupt = true;
          await this.#repair(file, errors);
        }
        await this.#sweep.pace(bytes);
      }
      this.#counters.files++;
    } catch (error) {
      if (this.#sweep.isClosed) throw error;
      this.#counters.errors++;
      this.#host.env.log.write('warn', 'cannot scrub a file', {
        file: file.fileNumber,
        message: String(error),
      });
    }
  }

  async #repair({ rewrite }: ScrubFile, errors: readonly CorruptionError[]): Promise<void> {
    const { message } = errors[0] as CorruptionError;
    this.#host.env.log.write('warn', 'scrub found corruption', { message, errors: errors.length });
    if (rewrite !== undefined) await rewrite();
    else for (const error of errors) this.#host.onCorruption(error);
  }
}
