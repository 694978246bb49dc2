/**
 * The test of memory.mjs: it starts the processes and their loads, samples them, and reports which resources still
 * grow.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { libraryOf } from '../chaos/load.js';
import { check, type Run, Violation } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { levelsOf, type Sample, sampleOf } from './levels.js';
import { databaseTarget, KEYS, type LoadPlan, redisTarget, runLoad } from './load.js';

const SAMPLE_MS = 5000;
const SAMPLES_PER_LINE = 12;
/** A run is void if a load completes less than this share of its operations. */
const COMPLETED_SHARE_MIN = 0.8;

interface Settings {
  readonly minutes: number;
  readonly rate: number;
  readonly stores: number;
}

interface Subject {
  readonly name: string;
  readonly pid: number;
  readonly workdir: string | undefined;
  readonly samples: Sample[];
}

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

export async function test(run: Run, { minutes, rate, stores }: Settings): Promise<void> {
  const pdFlags = ['--scrub-interval', '2m'];
  const storeFlags = [...pdFlags, '--options', pathOf('options.toml')];
  const options = { stores, gateways: 1, storeFlags, pdFlags };
  await Testbed.use(run, options, async (bed) => {
    const { cluster } = bed;
    const durationMs = minutes * 60_000;
    const embedded = startEmbedded(run, { prefix: 'row:', keys: KEYS, rate, durationMs });
    const subjects: Subject[] = cluster.all.map((node) => ({
      name: node.name,
      pid: node.process!.pid!,
      workdir: node === bed.gateway ? undefined : cluster.workdirOf(node),
      samples: [],
    }));
    subjects.push(embedded.subject);
    const db = await libraryOf(THIS_BUILD).connect(cluster.addresses);
    const half = { keys: KEYS / 2, rate: rate / 2, durationMs };
    const redis = bed.redis(bed.gateway.port);
    const [client, gateway, own] = await Promise.all([
      runLoad(databaseTarget(db), { ...half, prefix: 'row:' }, run.random.fork()),
      runLoad(redisTarget(redis), { ...half, prefix: 'redis:' }, run.random.fork()),
      embedded.completed,
      takeSamples(run, subjects, durationMs),
    ]);
    await embedded.stop();
    const growing = report(run, subjects);
    for (const [name, share] of Object.entries({ client, gateway, embedded: own })) {
      run.report[`${name}_completed_percent`] = Math.round(100 * share);
      check(share >= COMPLETED_SHARE_MIN, () => `void: the ${name} load fell behind its rate`);
    }
    check(growing.length === 0, () => `still growing: ${growing.join(', ')}`);
  });
}

/** Starts the embedded database in a process of its own. `completed` resolves with the result of its load. */
function startEmbedded(run: Run, plan: LoadPlan) {
  const workdir = join(run.home, 'embedded');
  const outfile = join(run.home, 'embedded.mjs');
  buildSync({
    entryPoints: [pathOf('embedded.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  const library = join(THIS_BUILD, 'entry/index.cjs');
  const child = fork(outfile, [library, workdir, `${run.settings.seed}`, JSON.stringify(plan)]);
  const onExit = (): void => {
    run.fail(new Violation('the embedded database ended by itself'));
  };
  child.once('exit', onExit);
  return {
    subject: { name: 'embedded', pid: child.pid!, workdir, samples: [] },
    completed: once(child, 'message').then(([share]) => share as number),
    stop: async (): Promise<void> => {
      child.off('exit', onExit).kill('SIGKILL');
      await once(child, 'exit');
    },
  };
}

async function takeSamples(run: Run, subjects: Subject[], durationMs: number): Promise<void> {
  run.progress('memory in MiB / disk in MiB / descriptors');
  const startMs = performance.now();
  for (let count = 1; count * SAMPLE_MS <= durationMs; count++) {
    await run.pause(startMs + count * SAMPLE_MS - performance.now());
    const cells = subjects.map(({ name, pid, workdir, samples }) => {
      const sample = sampleOf(pid, workdir);
      samples.push(sample);
      return `${name} ${Object.values(sample).map(Math.round).join('/')}`;
    });
    if (count % SAMPLES_PER_LINE === 0) run.progress(cells.join('  '));
  }
}

/** Adds a table for each resource to the report, and returns the names of those that still grow. */
function report(run: Run, subjects: readonly Subject[]): string[] {
  const growing: string[] = [];
  for (const { name, samples } of subjects) {
    for (const { resource, quarters, isLevel } of levelsOf(samples)) {
      const cells = quarters.map((value, i) => [`quarter_${i + 1}`, Number(value.toFixed(1))] as const);
      run.table(resource)[name] = Object.fromEntries(cells);
      if (!isLevel) growing.push(`${resource} of ${name}`);
    }
  }
  return growing;
}
