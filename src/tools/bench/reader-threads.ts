/**
 * The reader threads of a benchmark run, which execute this module. Import it only with `import()`, so that the build
 * gives it its own file.
 */

import { ProcessMeter } from '../../env/process-meter.js';
import { ModuleThread } from '../../env/workers/module-thread.js';
import { serveCalls } from '../../env/workers/serve-calls.js';
import { NokvEngine } from './engines/nokv.js';
import { makeKeys } from './keys.js';
import { runReads } from './phase.js';
import type { ReaderThreads, ReadTally, SharedDatabase, SharedPhase } from './shared-operations.js';
import { atOnce } from './slices.js';

type Request = { readonly open: SharedDatabase } | { readonly run: SharedPhase } | { readonly close: true };

export class NokvReaderThreads implements ReaderThreads {
  readonly count: number;
  #threads: readonly ModuleThread[] = [];

  constructor(count: number) {
    this.count = count;
  }

  async open(database: SharedDatabase): Promise<void> {
    this.#threads = Array.from(
      { length: this.count },
      (_, i) => new ModuleThread(import.meta.url, `nokv-reader-${i + 1}`),
    );
    await this.#callAll({ open: database });
  }

  async run(phase: SharedPhase): Promise<readonly ReadTally[]> {
    return (await this.#callAll({ run: phase })) as ReadTally[];
  }

  async close(): Promise<void> {
    const threads = this.#threads;
    this.#threads = [];
    // Ignore errors: a thread that has failed is gone or would only repeat its error.
    await Promise.allSettled(threads.map((thread) => thread.call({ close: true })));
    await Promise.all(threads.map((thread) => thread.terminate()));
  }

  #callAll(request: Request): Promise<unknown[]> {
    return Promise.all(this.#threads.map((thread) => thread.call(request)));
  }
}

/** What each thread runs. */
export function serve(): void {
  const engine = new NokvEngine('nokv');
  const machine = new ProcessMeter();
  let keys: readonly string[] = [];
  serveCalls(async (request: Request) => {
    if ('open' in request) {
      engine.attach(request.open);
      keys = atOnce(makeKeys(request.open.keys, request.open.insertOrder));
      return undefined;
    }
    if ('run' in request) return runReads(engine, machine, keys, request.run);
    return engine.close();
  });
}
