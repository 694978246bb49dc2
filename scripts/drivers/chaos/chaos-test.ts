/** The chaos test: all workloads run while one fault follows another. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DiskImages } from './disk-images.js';
import { Faults, TIMEOUTS_MS } from './faults.js';
import type { Settings, Table, Test } from './harness.js';
import { type Client, connectWith, Load } from './load.js';
import { check, type Run } from './run.js';
import type { ScanRead } from './scans.js';
import { Testbed } from './testbed.js';
import { CUTS, operationsTable, startWorkloads } from './workloads.js';

/** A run is void when a kind of fault has not struck in this many attempts. */
const ATTEMPTS_MAX = 10;

export interface ChaosSettings extends Settings {
  readonly seconds: number;
  /** The built checkout whose nodes, gateway and client library are tested. */
  readonly build: string;
  /** Only the faults whose names contain this text are injected. */
  readonly only: string;
  /** The kinds of read that the scan workload uses. */
  readonly reads: readonly ScanRead[];
  /** Plants the bug of skip-log-syncs.cjs. */
  readonly skipsLogSyncs: boolean;
}

export class ChaosTest implements Test {
  readonly #settings: ChaosSettings;
  readonly #faults = new Map<string, { attempts: number; struck: number }>();
  #load: Load | undefined;

  constructor(settings: ChaosSettings) {
    this.#settings = settings;
  }

  async run(run: Run, home: string): Promise<void> {
    const { port, build, pauseMs } = this.#settings;
    const obstacle = DiskImages.obstacle(join(home, 'trial'));
    if (obstacle !== undefined) console.log(`The fault "power loss" is left out: ${obstacle}\n`);
    const disks = obstacle === undefined ? new DiskImages() : undefined;
    const armBug = this.#settings.skipsLogSyncs ? plantSkippedSyncs(home) : undefined;
    const bed = await Testbed.start(run, home, port, CUTS, build, 1, disks?.add.bind(disks));
    armBug?.();
    const clients: Client[] = [];
    for (const [length, timeoutMs] of Object.entries(TIMEOUTS_MS)) {
      const db = await connectWith(run, build, bed.cluster.addresses, timeoutMs);
      clients.push({ name: `${length} timeout`, db, isHasty: length === 'short' });
    }
    const load = (this.#load = new Load(run, clients, pauseMs));
    const finish = await startWorkloads(
      load,
      clients.at(-1)!.db,
      bed.gateway.port,
      this.#settings.reads,
    );
    await this.#injectFaults(bed, load, new Faults(bed, load, disks));
    run.note('checking the final state');
    await finish();
    await bed.cluster.stop();
    disks?.unmountAll();
    check(bed.cluster.problem === undefined, () => bed.cluster.problem!);
  }

  /** Injects the faults in shuffled rounds. When the time is over, it continues with those that have not struck yet. */
  async #injectFaults(bed: Testbed, load: Load, { kinds }: Faults): Promise<void> {
    const { only } = this.#settings;
    const names = Object.keys(kinds).filter((name) => name.includes(only));
    check(
      names.length > 0,
      () => `void: no fault is named "${only}"; the faults are: ${Object.keys(kinds).join('; ')}`,
    );
    for (const name of names) this.#faults.set(name, { attempts: 0, struck: 0 });
    const endMs = performance.now() + this.#settings.seconds * 1000;
    const isDue = (name: string): boolean =>
      performance.now() < endMs || this.#faults.get(name)!.struck === 0;
    while (names.some(isDue)) {
      for (const name of bed.run.random.shuffled(names)) {
        if (!isDue(name)) continue;
        const counts = this.#faults.get(name)!;
        check(
          counts.struck > 0 || counts.attempts < ATTEMPTS_MAX,
          () => `void: the fault "${name}" never struck`,
        );
        bed.run.note(name);
        counts.attempts++;
        if (await kinds[name]!()) counts.struck++;
        await bed.untilReady();
        await load.untilProgress();
      }
    }
  }

  tables(): Table[] {
    if (this.#load === undefined) return [];
    const faults = [...this.#faults].map(([name, { attempts, struck }]) => [
      name,
      attempts,
      struck,
    ]);
    return [operationsTable(this.#load), [['fault', 'attempts', 'struck'], ...faults]];
  }
}

/** Preloads the bug into all processes that start from now on. Returns a function that activates it. */
function plantSkippedSyncs(home: string): () => void {
  const file = join(home, 'skip-log-syncs');
  const bug = join(import.meta.dirname, 'skip-log-syncs.cjs');
  process.env['NODE_OPTIONS'] =
    `${process.env['NODE_OPTIONS'] ?? ''} --require ${JSON.stringify(bug)}`;
  process.env['SKIP_LOG_SYNCS_FILE'] = file;
  return () => writeFileSync(file, '');
}
