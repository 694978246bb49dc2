/**
 * The threads in which a cluster gateway runs large commands and long scripts. They execute this module. Import it only
 * with `import()`, so that the build gives it its own file.
 *
 * A thread has its own connections to the cluster, and runs one command at a time. It starts when it is needed, and
 * ends when it has been idle for a while, which returns its memory.
 */

import type { Env, Timer } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import { type ClusterRecord, pinnedTo } from '../../cluster/rpc/messages/cluster-record.js';
import { createNodeEnv } from '../../env/node-env.js';
import { memorySize } from '../../env/node-host.js';
import { memoryMetrics, usedMemoryShare } from '../../env/process-facts.js';
import { SCRIPT_TOOLS } from '../../env/script-tools.js';
import { ModuleThread } from '../../env/workers/module-thread.js';
import { serveCalls } from '../../env/workers/serve-calls.js';
import { type ConnectOptions, reachCluster } from '../../library/client/reach-cluster.js';
import type { Nodes } from '../../library/client/routing/nodes.js';
import { CommandWorker } from '../../redis/backend/worker/command-worker.js';
import type { Workers } from '../../redis/backend/worker/worker-call.js';
import { reportMemory, type Slot, WorkerSlots } from '../../redis/backend/worker/worker-slots.js';
import { partlyDone } from '../../redis/partly-done.js';

const IDLE_MS = 30_000;

/**
 * The record binds the thread to the gateway's cluster. Each command carries the TLS texts, because the gateway may
 * have reloaded them.
 */
type Request = { readonly record: ClusterRecord } & (
  | { readonly addresses: readonly string[]; readonly options: ConnectOptions }
  | { readonly input: Uint8Array; readonly slot: Slot; readonly tls: ConnectOptions['tls'] }
);

export class WorkerThreads implements Workers {
  readonly #env: Pick<Env, 'clock' | 'log'>;
  readonly #nodes: Nodes;
  readonly #options: ConnectOptions;
  readonly #threads = new Set<ModuleThread>();
  /** The idle threads, each with the timer that ends it. */
  readonly #idle = new Map<ModuleThread, Timer>();
  readonly #slots: WorkerSlots;
  #isClosed = false;

  constructor(env: Pick<Env, 'clock' | 'log'>, nodes: Nodes, options: ConnectOptions) {
    this.#env = env;
    this.#nodes = nodes;
    this.#options = options;
    this.#slots = new WorkerSlots(env.clock);
  }

  run(input: Uint8Array, isSlow: boolean): Promise<Uint8Array | undefined> {
    return this.#slots.run(isSlow, async (slot) => {
      if (this.#isClosed) throw new ClosedError('write', 'client');
      const thread = this.#takeIdle() ?? (await this.#start());
      return thread && (await this.#runOn(thread, input, slot));
    });
  }

  async #runOn(thread: ModuleThread, input: Uint8Array, slot: Slot): Promise<Uint8Array> {
    try {
      return (await thread.call({
        record: this.#nodes.record,
        input,
        slot,
        tls: this.#options.tls,
      } satisfies Request)) as Uint8Array;
    } catch (error) {
      // The thread may have died after the commit point.
      throw thread.hasEnded
        ? partlyDone(error, 'The command may have been executed: read before you send it again')
        : error;
    } finally {
      if (thread.hasEnded) {
        this.#threads.delete(thread);
      } else {
        this.#idle.set(
          thread,
          this.#env.clock.setTimer(IDLE_MS, () => void this.#end(thread)),
        );
      }
    }
  }

  #takeIdle(): ModuleThread | undefined {
    for (const [thread, timer] of this.#idle) {
      timer.cancel();
      this.#idle.delete(thread);
      if (!thread.hasEnded) return thread;
      this.#threads.delete(thread);
    }
    return undefined;
  }

  async #start(): Promise<ModuleThread | undefined> {
    const { addresses, record } = this.#nodes;
    let thread: ModuleThread | undefined;
    try {
      thread = new ModuleThread(import.meta.url, 'nokv-redis-worker');
      this.#threads.add(thread);
      await thread.call({ record, addresses, options: this.#options } satisfies Request);
      return thread;
    } catch (error) {
      const cause = error instanceof NokvError ? (error.cause ?? error) : error;
      const message = cause instanceof Error ? cause.message : String(error);
      this.#env.log.write('warn', 'redis_worker_failed', { message });
      if (thread !== undefined) await this.#end(thread);
      return undefined;
    }
  }

  #end(thread: ModuleThread): Promise<void> {
    this.#idle.get(thread)?.cancel();
    this.#idle.delete(thread);
    this.#threads.delete(thread);
    return thread.terminate();
  }

  /**
   * Ends all threads, even in the middle of a command. Its transaction is then decided like that of a gateway that has
   * died.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#threads].map((thread) => this.#end(thread)));
  }
}

/** What each thread runs. */
export function serve(): void {
  const env = createNodeEnv({ logLevel: 'warn' });
  let gateway: { record: ClusterRecord } | undefined;
  let worker: CommandWorker | undefined;
  let tls: ConnectOptions['tls'];
  let slot: Slot;
  const { totalBytes } = memorySize();
  const measure = (): number => {
    const { heapUsed, external } = memoryMetrics();
    reportMemory(slot, heapUsed + external, totalBytes);
    return usedMemoryShare();
  };
  serveCalls(async (request: Request) => {
    gateway ??= { record: request.record };
    gateway.record = request.record;
    if ('input' in request) {
      if (tls !== undefined) Object.assign(tls, request.tls);
      ({ slot } = request);
      return worker?.run(request.input);
    }
    ({ tls } = request.options);
    const cluster = await reachCluster(env, request.addresses, request.options, pinnedTo(gateway));
    worker = new CommandWorker(env, cluster, SCRIPT_TOOLS, measure);
    return undefined;
  });
}
