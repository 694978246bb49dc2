/** The base class of commands that show the copies of replicas, or wait for them. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@oclif/core/command';
import { unlessAborted } from '../../base/time/aborted.js';
import type { CopyProgress } from '../../library/client/admin/copy-wait.js';
import type { ReportedCopy } from '../../tools/diagnose/snapshot-report.js';
import { InspectingCommand } from './inspecting-command.js';

/** After a signal, the work has this long to stop in good order. A request to a node that hangs would take longer. */
const GRACE_MS = 750;

export interface CopyDisplay {
  /** Replaces the text of the progress line. */
  readonly show: (text: string) => void;
  /** Shows the progress of a copy, and prints each new fault as a note. */
  readonly onProgress: (progress: CopyProgress) => void;
}

export abstract class CopyingCommand<T extends typeof Command> extends InspectingCommand<T> {
  /**
   * Shows a progress line while `work` runs. After a signal, it prints the result of `leftBehind`, which says what is
   * done, what goes on and how to continue. While `ownsWorkdir` returns true, it first waits for `work` without a time
   * limit. @throws the error of `work`; Interrupted
   */
  protected async whileCopying<R>(
    label: string,
    work: (display: CopyDisplay) => Promise<R>,
    leftBehind: () => string,
    ownsWorkdir: () => boolean = () => false,
  ): Promise<R> {
    const { signal } = this;
    let text = 'starting';
    const format = (): string => text;
    let running: Promise<R> | undefined;
    await this.output.flush();
    try {
      return await this.withProgress({ label, format }, (update) => {
        running = work(
          this.#displayOf((next) => {
            text = next;
            update(0);
          }),
        );
        return unlessAborted(running, signal);
      });
    } catch (error) {
      if (!signal.aborted) throw error;
      const stopped = running?.catch(() => undefined);
      await Promise.race([stopped, sleep(GRACE_MS)]);
      if (ownsWorkdir()) await stopped;
      this.note(leftBehind());
      throw signal.reason;
    }
  }

  /** Waits for one new replica, as `whileCopying` does. */
  protected whileAdding<R>(
    { region, store }: { readonly region: number; readonly store: number },
    add: (onProgress: CopyDisplay['onProgress']) => Promise<R>,
  ): Promise<R> {
    let isBegun = false;
    const work = ({ onProgress }: CopyDisplay): Promise<R> =>
      add((progress) => {
        isBegun = true;
        onProgress(progress);
      });
    const leftBehind = (): string =>
      `${continuation(region, store, isBegun)} Run the same command again to wait for it.`;
    return this.whileCopying('Copying', work, leftBehind);
  }

  /** Prints a table after the command's report. */
  protected async showCopies(copies: readonly ReportedCopy[]): Promise<void> {
    if (copies.length === 0) return;
    await this.text('');
    const rows = copies.map((one) => [one.regionId, one.fromStore, one.toStore, one.text]);
    await this.table(['REGION', 'FROM', 'TO', 'COPY'], rows);
  }

  #displayOf(show: (text: string) => void): CopyDisplay {
    let noted = '';
    const onProgress = ({ storeId, text, fault }: CopyProgress): void => {
      show(`store ${storeId}, ${fault === '' ? text : 'no progress'}`);
      if (fault === '' || fault === noted) return;
      noted = fault;
      this.note(`the copy to store ${storeId} does not advance: ${fault}`);
    };
    return { show, onProgress };
  }
}

/**
 * Says what becomes of a copy after an interruption. Without `isBegun`, the leader may or may not have received the
 * request.
 */
export function continuation(region: number, store: number, isBegun: boolean): string {
  const copy = `copy of region ${region} to store ${store}`;
  return isBegun ? `The ${copy} goes on in the cluster.` : `If the ${copy} has begun, it goes on in the cluster.`;
}
