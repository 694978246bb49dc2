/** The oldest timestamp at which somebody has said within the last minute that he reads. What he can read then stays for so long. */

const KEPT_MS = 60_000;
const STEP_MS = 1_000;

export class OldestReads {
  /** Of one second each, oldest first. */
  #marks: { readonly ms: number; oldest: number }[];
  readonly #sinceMs: number;
  readonly #keptMs: number;

  /** Monotonic milliseconds, as in all calls. */
  constructor(nowMs: number, keptMs = KEPT_MS) {
    this.#keptMs = keptMs;
    this.#marks = [];
    this.#sinceMs = nowMs;
  }

  /** `oldest` 0: he reads at none. */
  note(nowMs: number, oldest: number): void {
    if (oldest === 0) return;
    const last = this.#marks.at(-1);
    if (last !== undefined && nowMs - last.ms < STEP_MS) {
      last.oldest = Math.min(last.oldest, oldest);
      return;
    }
    this.#marks = this.#marks.filter(({ ms }) => nowMs - ms <= this.#keptMs + STEP_MS);
    this.#marks.push({ ms: nowMs, oldest });
  }

  /** 0: nobody reads; undefined: what was said to an earlier leader may still hold. */
  at(nowMs: number): number | undefined {
    if (nowMs - this.#sinceMs <= this.#keptMs + STEP_MS) return undefined;
    const recent = this.#marks.filter(({ ms }) => nowMs - ms <= this.#keptMs + STEP_MS);
    return recent.reduce((least, { oldest }) => Math.min(least || oldest, oldest), 0);
  }
}
