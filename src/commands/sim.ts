import { availableParallelism } from 'node:os';
import { custom, integer, string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { formatCount, formatCountOf } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { foldOnTerminal } from '../cli/format/fold.js';
import { startProgress } from '../cli/io/progress.js';
import { FAULT_KINDS, type FaultKind } from '../tools/sim/plan.js';
import { perMinuteOf, plainCounts, plainReport } from '../tools/sim/report-json.js';
import { runSeedsInParallel } from '../tools/sim/run-parallel.js';
import { runSeeds, type SimReport } from '../tools/sim/run-seeds.js';
import { DEFAULT_SCENARIO, SCENARIOS } from '../tools/sim/scenarios/scenarios.js';

const JOBS_MAX = 8;
const KINDS = FAULT_KINDS.join(', ');

function parseFaults(text: string): readonly FaultKind[] {
  if (text === 'none') return [];
  const names = text === 'all' ? FAULT_KINDS : text.split(',');
  return names.map((name) => {
    const kind = FAULT_KINDS.find((one) => one === name.trim());
    if (kind !== undefined) return kind;
    throw new NokvError('NOKV_INVALID', `Cannot read faults: unknown kind "${name}"`, {
      hint: `Write all, none, or a comma-separated list of ${KINDS}`,
    });
  });
}

export default class Sim extends BaseCommand<typeof Sim> {
  static override summary = 'Run deterministic cluster simulations, one per seed.';
  static override description =
    'Each seed defines a cluster with simulated machines, disks, clocks, network and clients, and the faults to inject. The ' +
    'simulator checks that single keys are linearizable, transactions are isolated across regions, no acknowledged write is lost, ' +
    'replicas are equal, and the cluster recovers after the faults.\n\n' +
    'The same seed gives the same run on every machine. The command exits with status 4 if a check fails, and prints the command ' +
    'that reproduces it. It also exits with status 4 if the runs did too little work to prove anything.';
  static override examples = [
    '<%= config.bin %> sim --seeds 100',
    '<%= config.bin %> sim --seed 17 --steps',
    '<%= config.bin %> sim --seeds 20 --faults kill,power',
    '<%= config.bin %> sim --seeds 20 --faults pd,cut',
  ];
  static override flags = {
    scenario: string({
      description: 'what each seed simulates',
      env: 'NOKV_SCENARIO',
      options: [...SCENARIOS.keys()],
      default: DEFAULT_SCENARIO,
    }),
    seed: integer({
      description: 'the first seed',
      env: 'NOKV_SEED',
      default: 1,
      min: 0,
    }),
    seeds: integer({
      description: 'number of consecutive seeds; the command stops at the first failure',
      env: 'NOKV_SEEDS',
      default: 1,
      min: 1,
    }),
    faults: custom<readonly FaultKind[]>({
      description: `faults to inject: all, none, or a comma-separated list of ${KINDS}`,
      env: 'NOKV_FAULTS',
      helpValue: 'KINDS',
      default: FAULT_KINDS,
      defaultHelp: () => Promise.resolve('all'),
      parse: (text) => Promise.resolve(parseFaults(text)),
    })(),
    seconds: integer({
      description: 'duration of fault injection per run, in simulated seconds',
      env: 'NOKV_SECONDS',
      default: 20,
      min: 1,
      max: 86_400,
    }),
    jobs: integer({
      description: 'number of parallel processes',
      env: 'NOKV_JOBS',
      default: () => Promise.resolve(Math.min(JOBS_MAX, availableParallelism())),
      defaultHelp: () => Promise.resolve('one for each core, up to 8'),
      min: 1,
    }),
    encrypted: toggle({
      description: 'encrypt all workdirs, and search the disks for unencrypted rows',
      env: 'NOKV_ENCRYPTED',
    }),
    steps: toggle({ description: 'print every event of the run', env: 'NOKV_STEPS' }),
  };

  override async run(): Promise<unknown> {
    const { flags, signal } = this;
    const { seed, seeds, faults, seconds, steps, jobs } = flags;
    const progress = await startProgress({
      label: 'Seeds',
      total: seeds,
      format: formatCount,
      isQuiet: flags.quiet || steps || seeds === 1,
    });
    let report: SimReport;
    try {
      const settings = {
        scenario: flags.scenario,
        seed,
        seeds,
        faults,
        stormMs: seconds * 1000,
        isEncrypted: flags.encrypted,
        onLine: steps ? (line: string) => this.note(line) : undefined,
        onSeed: (done: number) => progress.update(done),
        signal,
      };
      const isSingleProcess = jobs === 1 || seeds === 1 || steps;
      report = isSingleProcess ? await runSeeds(settings) : await runSeedsInParallel(settings, jobs);
    } finally {
      progress.stop();
    }
    await this.#show(report);
    return plainReport(report);
  }

  async #text(line: string): Promise<void> {
    if (this.jsonEnabled()) return;
    for (const part of foldOnTerminal(line, 2)) await this.output.line(part);
  }

  async #show(report: SimReport): Promise<void> {
    const { seeds, counts, branches, cpuSeconds, hash, failure, quiet } = report;
    const perMinute = perMinuteOf(cpuSeconds);
    const { operations, unknown, failed, elections, copies, faults } = counts;
    const ran = formatCountOf(seeds, 'seed');
    await this.#text(`${ran}, ${formatCount(counts.simulatedSeconds)} s simulated in ${cpuSeconds} s of CPU`);
    const pace = `${formatCount(perMinute(operations))} per CPU minute`;
    await this.#text(
      `${formatCount(operations)} operations (${pace}), ${unknown} of unknown outcome, ${failed} refused`,
    );
    await this.#text(
      `${formatCount(faults)} faults (${formatCount(perMinute(faults))} per CPU minute), ${elections} elections, ${copies} whole copies`,
    );
    const kinds = Object.entries(plainCounts(counts)).map(([name, count]) => `${name} ${count}`);
    await this.#text(kinds.join(', '));
    const taken = Object.entries(branches).map(([name, count]) => `${name} ${count}`);
    await this.#text(`rare branches: ${taken.join(', ')}`);
    if (seeds === 1) await this.#text(`trace ${hash}`);
    if (failure !== undefined) {
      for (const line of failure.lines) await this.#text(`  ${line}`);
      const message = `Seed ${failure.seed} breaks "${failure.promise}": ${failure.message}`;
      this.failWith(new NokvError('NOKV_UNHEALTHY', message, { hint: `Repeat it: ${failure.replay}` }));
    } else if (quiet.length > 0) {
      const message = `Too little happened: ${quiet.join('; ')}`;
      this.failWith(new NokvError('NOKV_UNHEALTHY', message, { hint: 'Run more seeds, or longer' }));
    }
  }
}
