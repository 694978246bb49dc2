/**
 * Commands that are done one after another: those that come while a batch is under way are the next one. Reads that take long run beside
 * the batches, as soon as those before them are done.
 */
import { Batch, type BatchHost } from './batch.js';
import { type Entry, Job, type Task } from './request.js';

/** Jobs of one batch. */
const BATCH_JOBS_MAX = 10_000;

export interface LineHost {
  readonly batches: BatchHost;
  /** Tasks that are under way. */
  readonly tasks: Set<Promise<void>>;
  /** They need a moment that the control plane does not give; they are not the line's any more. */
  onStranded(entries: readonly Entry[]): void;
}

export class Line {
  readonly #host: LineHost;
  #queue: Entry[];
  #running: Promise<void> | undefined;

  constructor(host: LineHost) {
    this.#host = host;
    this.#queue = [];
    this.#running = undefined;
  }

  /** Resolves when nothing waits; undefined: nothing does. */
  get running(): Promise<void> | undefined {
    return this.#running;
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) this.#queue.push(entry);
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const [first] = this.#queue as [Entry];
      if (first instanceof Job) await this.#runBatch();
      else {
        this.#queue.shift();
        await this.#start(first);
      }
    }
    this.#running = undefined;
  }

  async #runBatch(): Promise<void> {
    const end = this.#queue.findIndex((entry) => !(entry instanceof Job));
    const count = Math.min(BATCH_JOBS_MAX, end < 0 ? this.#queue.length : end);
    const batch = new Batch(this.#host.batches, this.#queue.splice(0, count) as Job[]);
    const left = await batch.run();
    if (left.length > 0) this.#queue = [...left, ...this.#queue];
    if (!batch.isStranded) return;
    const stranded = this.#queue;
    this.#queue = [];
    this.#host.onStranded(stranded);
  }

  #start(task: Task): Promise<void> {
    const { tasks } = this.#host;
    return new Promise((goOn) => {
      const running = task.run(goOn).finally(() => {
        tasks.delete(running);
        goOn();
      });
      tasks.add(running);
    });
  }
}
