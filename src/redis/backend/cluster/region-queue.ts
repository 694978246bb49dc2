/**
 * A FIFO queue of commands that runs one batch at a time. The jobs that arrive while a batch is running form the next batch. A
 * task starts when the entries before it are done, and runs concurrently with later batches once its snapshot is fixed.
 */
import { Batch, type BatchHost } from './batch.js';
import { type QueueEntry, Job, type Task } from './request.js';

/** The limit on the jobs of one batch. */
const BATCH_JOBS_MAX = 10_000;

export interface RegionQueueHost {
  readonly batches: BatchHost;
  /** The running tasks. */
  readonly tasks: Set<Promise<void>>;
  /** Takes over entries that cannot run because they need a snapshot from PD, or are queued behind such entries. */
  onStranded(entries: readonly QueueEntry[]): void;
}

export class RegionQueue {
  readonly #host: RegionQueueHost;
  #queue: QueueEntry[];
  #running: Promise<void> | undefined;

  constructor(host: RegionQueueHost) {
    this.#host = host;
    this.#queue = [];
    this.#running = undefined;
  }

  /** A promise that resolves when the queue is drained, or undefined if the queue is idle. */
  get running(): Promise<void> | undefined {
    return this.#running;
  }

  add(entries: readonly QueueEntry[]): void {
    for (const entry of entries) this.#queue.push(entry);
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const [first] = this.#queue as [QueueEntry];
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
