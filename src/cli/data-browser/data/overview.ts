/** Collects what `stats`, `space` and `doctor` know, for the overview. */

import { KEY_VARIABLES } from '../../../base/encryption-keys/key-names.js';
import type { Keys } from '../../../base/encryption-keys/key-types.js';
import { NokvError } from '../../../base/errors.js';
import type { ValueLogReport } from '../../../engine/inspect/value-log-report.js';
import type { LevelStats } from '../../../engine/stats.js';
import { type ShownStats, valueAt } from '../../../env/metrics/stats-fields.js';
import { runAgain } from '../../../env/node-processes.js';
import type { ClusterFlags } from '../../../library/client/connect-to.js';
import type { Health, Level, Problem, Space, Storage } from '../shared/messages.js';

export interface Overview {
  storage(signal: AbortSignal): Promise<Storage>;
  space(signal: AbortSignal): Promise<Space>;
  valueLog(signal: AbortSignal): Promise<ValueLogReport>;
  /** `isThorough` also verifies every row of a workdir. */
  health(isThorough: boolean, signal: AbortSignal): Promise<Health>;
}

/**
 * The inspectors of a workdir read its files synchronously. Each one runs in a process of its own, so that the table
 * stays responsive.
 */
export function workdirOverview(workdir: string, keys: Keys = []): Overview {
  // Unlike arguments, the variables of a process are hidden from other users.
  const texts = keys.map((key) => Buffer.from(key.export()).toString('hex'));
  const variables = keys.length === 0 ? {} : { [KEY_VARIABLES.encryptionKey]: texts.join('\n') };
  const run = async <T>(args: readonly string[], signal: AbortSignal): Promise<T> => {
    const output = await runAgain([...args, `--workdir=${workdir}`, '--json', '--quiet'], signal, variables);
    // A command with findings fails, and has a result too.
    const { data, error } = JSON.parse(output || '{}') as { data?: T; error?: Problem };
    if (data !== undefined) return data;
    const { code, message, hint } = error ?? endedEarly(args[0] as string);
    throw new NokvError(code as NokvError['code'], message, { hint });
  };
  return {
    storage: async (signal) => {
      const stats = await run<ShownStats>(['stats'], signal);
      const freeBytes = valueAt(stats, 'disk.free_bytes') as number | null;
      return { levels: summedLevels([stats]), freeBytes };
    },
    space: (signal) => run(['space'], signal),
    valueLog: (signal) => run(['vlog'], signal),
    health: (isThorough, signal) => run(isThorough ? ['doctor'] : ['doctor', '--quick'], signal),
  };
}

const endedEarly = (command: string): Problem => ({
  code: 'NOKV_IO',
  message: `"nokv ${command}" ended without a result`,
  hint: 'Run that command in a terminal',
});

/** Uses the user's own credentials, so a user without the role monitor gets a denial. */
export async function clusterOverview(flags: ClusterFlags): Promise<Overview> {
  const [{ ClusterSurveyor }, { collectClusterStats }, { diagnoseCluster }, summaries] = await Promise.all([
    import('../../../tools/diagnose/cluster-surveyor.js'),
    import('../../../tools/diagnose/cluster-stats.js'),
    import('../../../tools/diagnose/checks/cluster-checks.js'),
    import('../../../tools/diagnose/node-summaries.js'),
  ]);
  const surveyor = new ClusterSurveyor(flags);
  return {
    storage: async () => {
      const { survey, byStore } = await collectClusterStats(surveyor);
      const { stores, regions } = survey;
      const pageUrl = await summaries.clusterPageOf(surveyor.admin, survey);
      const cluster = { regions: regions.length, stores, pageUrl };
      return { levels: summedLevels([...byStore.values()]), freeBytes: null, cluster };
    },
    space: () => Promise.reject(new NokvError('NOKV_INVALID', 'Cannot run "nokv space" on a cluster')),
    valueLog: () => Promise.reject(new NokvError('NOKV_INVALID', 'Cannot run "nokv vlog" on a cluster')),
    health: async () => diagnoseCluster(await surveyor.examineFully(), flags),
  };
}

function summedLevels(stats: readonly ShownStats[]): Level[] {
  const all = stats.flatMap((one) => (valueAt(one, 'lsm.levels') ?? []) as LevelStats[]);
  return [...new Set(all.map(({ level }) => level))].map((level) => {
    const own = all.filter((one) => one.level === level);
    return {
      level,
      tables: own.reduce((sum, { tables }) => sum + tables, 0),
      bytes: own.reduce((sum, one) => sum + one.size_bytes + one.value_bytes, 0),
    };
  });
}
