/**
 * Proves for each store that its workdir has not gone back behind a state from which a log or a backup has read. The
 * witness keeps a *mark* for each store: the run that has last answered, and how far its Raft log was durable then.
 * Every later answer must list that run, with at least that position. Restarts and power losses keep this true, and a
 * copy of the workdir does not. Pure.
 *
 * See docs/internals/backups.md.
 */

import { GONE_BACK } from '../../backup/log/change-source.js';
import { NokvError } from '../../base/errors.js';
import type { StoreRun, StoreRuns } from '../../cluster/rpc/messages/follow.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';

interface Mark extends StoreRun {
  readonly createdMs: number;
}

/** By store id. */
type Marks = ReadonlyMap<number, Mark>;

const MARK = /^(\d{1,16}):(\d{1,16}):(\d{1,16}):(\d{1,16}):(\d{1,16})$/;

export class StoreWitness {
  /**
   * The map is replaced and never changed, because each request in flight keeps the marks from the time at which it was
   * sent.
   */
  #marks: Marks;
  #loss: NokvError | undefined;

  /** `text` is the `text` of an earlier witness. @throws NokvError NOKV_HISTORY_GONE if it is malformed */
  constructor(text = '') {
    const marks = decodeMarks(text);
    if (marks === undefined) throw new NokvError('NOKV_HISTORY_GONE', 'The log has no readable proof of the stores');
    this.#marks = marks;
  }

  /** The marks, as docs/internals/formats/change-log.md defines them. Empty if no store has reported its runs. */
  get text(): string {
    const fields = [...this.#marks].map(([storeId, { createdMs, id, segment, bytes }]) =>
      [storeId, createdMs, id, segment, bytes].join(':'),
    );
    return fields.join(',');
  }

  /** True once some store has gone back. */
  get hasFailed(): boolean {
    return this.#loss !== undefined;
  }

  /**
   * Sends a request, and examines the runs in its result. Results may arrive out of order, so only the marks known
   * before it count.
   */
  async observe<T extends { readonly runs: StoreRuns }>(send: () => Promise<T>): Promise<T> {
    const known = this.#marks;
    const result = await send();
    const report = result.runs;
    const run = report.runs.at(-1);
    if (run === undefined || isPdStore(report.storeId)) return result;
    if (!continues(report, known)) {
      this.#loss ??= wentBack(report.storeId);
    } else if (continues(report, this.#marks)) {
      const mark = { ...run, createdMs: report.createdMs };
      this.#marks = new Map(this.#marks).set(report.storeId, mark);
    }
    return result;
  }

  /** @throws NokvError NOKV_HISTORY_GONE if some store has gone back */
  check(): void {
    if (this.#loss !== undefined) throw this.#loss;
  }
}

/**
 * True if no report is behind its mark in `text`. The reports must have been requested after those marks were taken.
 */
export function haveReached(reports: readonly StoreRuns[], text: string): boolean {
  const marks = decodeMarks(text);
  return marks !== undefined && reports.every((report) => continues(report, marks));
}

function continues({ storeId, createdMs, runs }: StoreRuns, marks: Marks): boolean {
  const mark = marks.get(storeId);
  // A younger workdir has started empty and with new peer ids, as after a rejoin, so it cannot vote for an older
  // history.
  if (mark === undefined || createdMs > mark.createdMs) return true;
  const run = runs.find(({ id }) => id === mark.id);
  return run !== undefined && (run.segment - mark.segment || run.bytes - mark.bytes) >= 0;
}

function decodeMarks(text: string): Marks | undefined {
  const marks = new Map<number, Mark>();
  for (const part of text === '' ? [] : text.split(',')) {
    const fields = MARK.exec(part)?.slice(1).map(Number);
    if (fields === undefined) return undefined;
    const [storeId = 0, createdMs = 0, id = 0, segment = 0, bytes = 0] = fields;
    marks.set(storeId, { createdMs, id, segment, bytes });
  }
  return marks;
}

function wentBack(storeId: number): NokvError {
  const message = `Store ${storeId} lacks a state that it had before, ${GONE_BACK}`;
  return new NokvError('NOKV_HISTORY_GONE', message, { details: { storeId } });
}
