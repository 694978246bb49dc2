/**
 * Shows the progress of a long command on standard error: a spinner on a terminal, and otherwise one line per 10 % or 30 seconds.
 * --quiet disables it. The spinner library is loaded only when needed.
 */
import type { Ora } from 'ora';
import { formatDuration, formatPercent } from '../../base/text/units.js';

const STEP_PERCENT = 10;
const INTERVAL_MS = 30_000;
const REDRAW_MS = 100;

export interface ProgressOptions {
  /** The activity, such as "Checking tables". */
  readonly label: string;
  /** The value of `done` at completion, if known. */
  readonly total?: number | undefined;
  /** Formats `done`, for example formatBytes or formatCount. */
  readonly format: (done: number) => string;
  /** Returns extra text, such as a rate or a second count. */
  readonly detail?: (done: number, elapsedMs: number) => string;
  readonly isQuiet: boolean;
  readonly stream?: NodeJS.WriteStream;
  /** A monotonic clock in milliseconds. */
  readonly nowMs?: () => number;
}

export async function startProgress(options: ProgressOptions): Promise<Progress> {
  const stream = options.stream ?? process.stderr;
  // A terminal without a size (script, expect, some containers) has 0 columns, and ora would then erase lines forever.
  const isWide = stream.isTTY && stream.columns > 0;
  if (options.isQuiet || !isWide) return new Progress(options, undefined);
  const { default: ora } = await import('ora');
  return new Progress(options, ora({ text: options.label, stream }).start());
}

export class Progress {
  readonly #options: ProgressOptions;
  readonly #spinner: Ora | undefined;
  readonly #stream: NodeJS.WriteStream;
  readonly #nowMs: () => number;
  readonly #startMs: number;
  #lastMs: number;
  #lastStep = 0;
  #done = 0;
  /** The total that the spinner shows. */
  #total: number | undefined;
  readonly #redraws: NodeJS.Timeout | undefined;

  constructor(options: ProgressOptions, spinner: Ora | undefined) {
    this.#options = options;
    this.#spinner = spinner;
    this.#stream = options.stream ?? process.stderr;
    this.#nowMs = options.nowMs ?? (() => performance.now());
    this.#startMs = this.#nowMs();
    this.#lastMs = this.#startMs;
    this.#total = options.total;
    if (spinner === undefined) return;
    // A timer redraws the line, so that its clock also runs during a long step that reports nothing.
    this.#redraws = setInterval(() => this.#redraw(), REDRAW_MS).unref();
  }

  /**
   * Reports the amount done so far. It is cheap enough to call for every file or batch. `foundTotal` is a total that the work has
   * learned while it runs. Only a terminal shows it, so that a short run from cron still prints nothing.
   */
  update(done: number, foundTotal?: number): void {
    const nowMs = this.#nowMs();
    const { total, isQuiet } = this.#options;
    this.#done = done;
    // Work that does not know how much is left reports a total that equals `done`.
    this.#total = total ?? (foundTotal !== undefined && foundTotal > done ? foundTotal : undefined);
    if (this.#spinner !== undefined) return;
    const step = total === undefined ? 0 : Math.floor((100 * done) / total / STEP_PERCENT);
    if (step <= this.#lastStep && nowMs - this.#lastMs < INTERVAL_MS) return;
    this.#lastStep = step;
    this.#lastMs = nowMs;
    if (!isQuiet) this.#stream.write(`${this.#line(total, nowMs)}\n`);
  }

  /** Stops the display without printing a result, which is the command's job. */
  stop(): void {
    clearInterval(this.#redraws);
    this.#spinner?.stop();
  }

  #redraw(): void {
    if (this.#spinner !== undefined) this.#spinner.text = this.#line(this.#total, this.#nowMs());
  }

  #line(total: number | undefined, nowMs: number): string {
    const { label, format, detail } = this.#options;
    const done = this.#done;
    const elapsedMs = nowMs - this.#startMs;
    const more = detail === undefined ? '' : `, ${detail(done, elapsedMs)}`;
    if (total === undefined) {
      return `${label}: ${format(done)}${more}, ${formatDuration(elapsedMs)}`;
    }
    // A source may grow while it is read.
    const leftMs = Math.max(0, (elapsedMs / done) * (total - done));
    const left = done === 0 ? '' : `, ${formatDuration(leftMs)} left`;
    // A line with a detail has no room for the elapsed time.
    const hasClock = this.#spinner !== undefined && detail === undefined;
    const clock = hasClock ? `, ${formatDuration(elapsedMs)}` : '';
    return `${label}: ${format(done)} of ${format(total)}, ${formatPercent(done, total)}${more}${clock}${left}`;
  }
}
