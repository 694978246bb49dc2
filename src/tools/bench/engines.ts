/**
 * Creates engines by name. All are loaded on demand, even NoKV, so that tests of the harness need no database. A rival
 * is a third-party engine that NoKV is compared with.
 */

import { closestName } from '../../base/text/closest-name.js';
import type { ClusterClient } from '../../library/client/cluster-client.js';
import type { BenchEngine } from './engine.js';
import { ClassicLevelEngine } from './engines/classic-level.js';
import { LmdbEngine } from './engines/lmdb.js';
import { loadModule } from './engines/load-module.js';
import { NullEngine } from './engines/null-engine.js';
import { RocksDbJsEngine } from './engines/rocksdb-js.js';
import type { BenchMachine } from './machine.js';
import { invalid } from './workloads.js';

export const ENGINE_NAMES = [
  'nokv',
  'nokv-art',
  'nokv-skiplist',
  'classic-level',
  'lmdb',
  'rocksdb-js',
  'null',
] as const;
/** The last one is chosen by the address of a cluster. */
export type EngineName = (typeof ENGINE_NAMES)[number] | 'cluster';

/** Packages of their own, which may not be installed. */
const RIVALS: readonly EngineName[] = ['classic-level', 'lmdb', 'rocksdb-js'];
const WITHOUT_TRANSACTIONS: readonly EngineName[] = ['classic-level'];

/**
 * Parses a list such as "nokv,lmdb,null", and returns each engine once, in that order. `rocksdb` selects `rocksdb-js`.
 * @throws NokvError NOKV_INVALID
 */
export function parseEngines(text: string): EngineName[] {
  const chosen: EngineName[] = [];
  for (const part of text.split(',')) {
    const name = part
      .trim()
      .toLowerCase()
      .replace(/^rocksdb$/, 'rocksdb-js');
    if (name === '') continue;
    if (!isEngineName(name)) {
      const closest = closestName(name, ENGINE_NAMES);
      const suggestion = closest === undefined ? '' : `; did you mean "${closest}"?`;
      throw invalid(`unknown engine "${name}"${suggestion}`, `Known are ${ENGINE_NAMES.join(', ')}`);
    }
    if (!chosen.includes(name)) chosen.push(name);
  }
  if (chosen.length === 0) throw invalid('no engines selected', 'Give names such as nokv,lmdb');
  return chosen;
}

/** True for nokv in any variant: it works in the workdir itself. */
export function isNokv(name: EngineName): boolean {
  return name.startsWith('nokv');
}

/**
 * True for a third-party engine, which keeps its data in a directory next to the workdir. The null engine is none: it
 * writes nothing.
 */
export function isRival(name: EngineName): boolean {
  return RIVALS.includes(name);
}

/** @throws NokvError NOKV_INVALID naming an engine that has no transactions */
export function checkTransactions(names: readonly EngineName[]): void {
  const without = names.find((name) => WITHOUT_TRANSACTIONS.includes(name));
  if (without === undefined) return;
  throw invalid(`${without} has no transactions`, 'Leave it out of --engines');
}

/** Returns the engines that do not support reader threads. @throws NokvError NOKV_INVALID if no engine supports them */
export function withoutReaders(names: readonly EngineName[]): EngineName[] {
  const without = names.filter((name) => !isNokv(name));
  if (without.length < names.length) return without;
  throw invalid(
    `${without.join(', ')} cannot read on several threads`,
    'Leave out --readers, or take nokv into --engines',
  );
}

/** Checks before the run that all requested rivals are installed. @throws NokvError NOKV_IO naming a missing one */
export async function checkInstalled(names: readonly EngineName[], moduleDirectory: string): Promise<void> {
  for (const name of names) {
    if (isRival(name)) await loadModule(name, moduleDirectory);
  }
}

export interface EngineSurroundings {
  /** Connects the engine `cluster`. */
  readonly connect?: (() => Promise<ClusterClient>) | undefined;
  readonly machine: BenchMachine;
  /** The directory from which packages are resolved, in addition to NoKV's own location. */
  readonly moduleDirectory: string;
  /** Length of the value that the null engine returns. */
  readonly valueBytes: number;
}

export async function makeEngine(
  name: EngineName,
  { machine, moduleDirectory, valueBytes, connect }: EngineSurroundings,
): Promise<BenchEngine> {
  switch (name) {
    case 'classic-level':
      return new ClassicLevelEngine(machine, moduleDirectory);
    case 'lmdb':
      return new LmdbEngine(moduleDirectory);
    case 'rocksdb-js':
      return new RocksDbJsEngine(machine, moduleDirectory);
    case 'null':
      return new NullEngine(valueBytes);
    case 'cluster': {
      const { ClusterEngine } = await import('./engines/cluster.js');
      return new ClusterEngine(connect as () => Promise<ClusterClient>);
    }
    case 'nokv':
    case 'nokv-art':
    case 'nokv-skiplist': {
      const { NokvEngine } = await import('./engines/nokv.js');
      if (name === 'nokv') return new NokvEngine(name);
      return new NokvEngine(name, name === 'nokv-art' ? 'art' : 'skiplist');
    }
  }
}

function isEngineName(name: string): name is (typeof ENGINE_NAMES)[number] {
  return (ENGINE_NAMES as readonly string[]).includes(name);
}
