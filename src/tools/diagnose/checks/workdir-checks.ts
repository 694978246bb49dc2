/**
 * Derives the doctor's findings from a workdir survey, without I/O. A command that writes is suggested only if it would
 * be accepted.
 */

import { MIB } from '../../../base/limits.js';
import { shellWord } from '../../../base/text/shell-word.js';
import { formatBytes, formatPercent } from '../../../base/text/units.js';
import type { WorkdirSurvey } from '../survey.js';
import { BACKUP_NOTICES, backupStatusOf } from './backup-status.js';
import { type Candidate, type Diagnosis, diagnosisOf, type Finding } from './diagnosis.js';
import { checkDisk, EMBEDDED_ADVICE, type SpaceAdvice, STORE_ADVICE } from './disk-check.js';
import { checkExposure } from './exposure-check.js';
import { checkIndexes } from './index-checks.js';

const RECLAIM_BYTES_MIN = 4 * MIB;
const RECLAIM_SHARE_MIN = 0.3;

/** `isQuick` is true if the survey did not read the rows. */
export function diagnoseWorkdir(survey: WorkdirSurvey, isQuick = false): Diagnosis {
  const { path, state, role, holder, totalBytes } = survey;
  const isNewer = survey.problems.some(({ kind }) => kind === 'format');
  const depth = isQuick || isNewer || state === 'restoring' ? 'rows not checked' : 'all files checked';
  const who = state === 'running' ? `; open in ${holder}` : '';
  const overview = `${state}, ${role}, ${formatBytes(totalBytes)}, ${depth}${who}`;
  const fatal = fatalFindings(survey);
  // With a corrupt manifest, every table looks orphaned and an open would not recover, so the lesser checks would
  // mislead.
  const isReadable = fatal.every(({ evidence }) => evidence.length === 0);
  const backups = survey.backups && backupStatusOf(survey.backups, BACKUP_NOTICES.workdir(shellWord(path)));
  return diagnosisOf({ kind: 'workdir', target: path, overview, ...(backups && { backups }) }, [
    ...fatal,
    checkDisk(survey, 'The disk', spaceAdvice(survey)),
    ...stateFindings(survey),
    ...(isReadable ? lesserFindings(survey) : []),
  ]);
}

function command(name: string, { path }: WorkdirSurvey): string {
  return `nokv ${name} --workdir ${shellWord(path)}`;
}

function problemLines({ problems }: WorkdirSurvey, ...kinds: string[]): string[] {
  return problems
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ file, offset, what }) => `${file}${offset === 0 ? '' : ` at ${offset}`}: ${what}`);
}

const mayBeOpen = ({ state }: WorkdirSurvey): boolean => state === 'running' || state === 'locked';

function corruption(survey: WorkdirSurvey): Finding {
  const evidence = problemLines(survey, 'damage', 'missing');
  const found = {
    id: 'damage',
    severity: 'error',
    summary: 'Files are corrupt or missing.',
    evidence,
  } as const;
  const check = command('check', survey);
  if (evidence.every((line) => line.startsWith('MODE.json'))) {
    const advice =
      'Restore the original MODE.json. Move it aside only if the directory was never migrated or served as a node.';
    return { ...found, advice, commands: [check] };
  }
  if (survey.repair !== undefined) {
    const affected = [...survey.repair.regions].map(
      ([file, ids]) => `${file} affects region${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`,
    );
    const advice = survey.repair.hint;
    return { ...found, evidence: [...evidence, ...affected], advice, commands: [check] };
  }
  const stop = mayBeOpen(survey) ? 'Stop the process first. ' : '';
  return {
    ...found,
    advice: `${stop}Restore a backup, or copy the readable rows to a new database. The repair changes nothing here, and lists losses.`,
    commands: [`${command('repair', survey)} --out ${shellWord(survey.sparePath)}`],
  };
}

/** The problems that keep the files from being read. */
function fatalFindings(survey: WorkdirSurvey): Candidate[] {
  return [
    corruption(survey),
    {
      id: 'newer-format',
      severity: 'error',
      summary: 'A newer version of nokv wrote these files.',
      evidence: problemLines(survey, 'format'),
      advice: 'Upgrade nokv. Do not repair the directory with this version.',
    },
    {
      id: 'restore-unfinished',
      severity: 'error',
      summary: 'The restore of a backup has not finished.',
      evidence: survey.state === 'restoring' ? ['RESTORING exists, but CURRENT does not'] : [],
      advice: 'If "nokv backup restore" no longer runs, run it again with the same flags.',
    },
  ];
}

function stateFindings(survey: WorkdirSurvey): Candidate[] {
  const { state, role, holder } = survey;
  return [
    {
      id: 'migration-unfinished',
      severity: 'error',
      summary: 'A migration has not finished, so the database cannot be opened.',
      evidence: role === 'migrating' ? ['MODE.json has the mode "preparing"'] : [],
      advice: 'Finish the migration, or roll it back. Its status names the next step.',
      commands: [command('migrate status', survey)],
    },
    {
      id: 'rejoin-unfinished',
      severity: 'error',
      summary: 'A rejoin has not finished, so the store cannot start.',
      evidence: survey.isHalfSetAside ? ['only some of the files have been set aside'] : [],
      advice: 'If "nokv stores rejoin" no longer runs, run it again with the same flags.',
    },
    {
      id: 'key-files-differ',
      severity: 'warning',
      summary: 'The two key files differ.',
      evidence: survey.problems.filter(({ kind }) => kind === 'key').map(({ what }) => what),
      advice:
        'If "nokv key change" was interrupted, run it again. Otherwise the next open for writing replaces the bad file with the good one.',
    },
    {
      id: 'live-copy',
      severity: 'warning',
      summary: 'This is a copy of a database that was not closed.',
      evidence: state === 'copied' ? [`LOCK is a copy of the lock of ${holder}`] : [],
      advice: 'If that process was writing, the copy may miss rows. Copy a running database with "nokv backup create".',
    },
    {
      id: 'tracked-by-git',
      severity: 'warning',
      summary: 'Git tracks the files of an open database.',
      evidence: survey.trackedFiles,
      advice:
        '"git stash" or "git checkout" would replace them, and a commit now may hold an inconsistent database. ' +
        'Add the directory to .gitignore, and untrack it with "git rm -r --cached". ' +
        'Other checkouts lose the tracked files at their next pull, so back those up first. ' +
        'If you commit the database on purpose, close it before you run Git.',
    },
    {
      id: 'holder-unknown',
      severity: 'note',
      summary: 'The lock is from another machine, container or boot.',
      evidence: state === 'locked' ? [`LOCK names ${holder}`] : [],
      advice: 'Do not delete LOCK. The next open finds out whether that process still runs, or says what to do.',
    },
  ];
}

function lesserFindings(survey: WorkdirSurvey): (Candidate | undefined)[] {
  const [{ indexes, path }, isOpen] = [survey, mayBeOpen(survey)];
  return [
    ...(indexes ? checkIndexes(indexes, isOpen ? undefined : `--workdir ${shellWord(path)}`, isOpen) : []),
    crash(survey),
    reclaimableSpace(survey),
    {
      id: 'orphan-files',
      severity: 'note',
      summary: `Orphaned files take ${formatBytes(survey.orphanBytes)}.`,
      // A running writer always has files that are not in the manifest yet.
      evidence: isOpen ? [] : problemLines(survey, 'orphan'),
      advice: 'Nothing. The next open for writing removes them or sets them aside.',
    },
    {
      id: 'set-aside-files',
      severity: 'note',
      summary: 'The directory still holds the files from before a rejoin.',
      evidence: survey.setAsideFolders,
      advice:
        'Delete each folder once "nokv doctor --cluster" prints healthy. Keep no copy if the rejoin replaced a leaked key, ' +
        'or encrypted the store: the files hold the earlier rows, in plain text or under the earlier key.',
    },
    {
      id: 'foreign-files',
      severity: 'note',
      summary: 'The directory also holds other files.',
      evidence: problemLines(survey, 'foreign'),
      advice: 'Keep them elsewhere. nokv never touches them, and backups do not include them.',
    },
    checkExposure(survey.role === 'node' && survey.isReadableByAll ? [survey.path] : []),
  ];
}

function crash(survey: WorkdirSurvey): Candidate | undefined {
  const { state, holder, walBytes } = survey;
  if (state !== 'crashed') return undefined;
  return {
    id: 'not-closed',
    severity: 'note',
    summary: 'The last process did not close the database.',
    evidence: [
      holder === '' ? 'the manifest records no close' : `${holder} has ended`,
      `${formatBytes(walBytes)} of log to replay`,
      ...problemLines(survey, 'tail'),
    ],
    advice: 'Start your program again. It recovers automatically: there is nothing to repair or delete.',
  };
}

/** Names the command that frees most if the survey has measured that, and otherwise the one that measures it. */
function spaceAdvice(survey: WorkdirSurvey): SpaceAdvice {
  const { compactBytes, collectBytes, role } = survey;
  const commands = [command('space', survey)];
  if (role !== 'standalone') return { text: role === 'node' ? STORE_ADVICE : EMBEDDED_ADVICE, commands };
  const bytes = Math.max(compactBytes, collectBytes);
  if (bytes === 0) return { text: EMBEDDED_ADVICE, commands };
  const [name, call] = bytes === compactBytes ? ['compact', 'db.compact()'] : ['vlog gc', 'db.collectValueLog()'];
  const most = `would free most, about ${formatBytes(bytes)}.`;
  if (mayBeOpen(survey)) return { text: `A call of ${call} in the process ${most}`, commands };
  return { text: `"nokv ${name}" ${most}`, commands: [command(name, survey), ...commands] };
}

function reclaimableSpace(survey: WorkdirSurvey): Finding | undefined {
  const { compactBytes, collectBytes, totalBytes, role } = survey;
  // The two estimates may count the same segments.
  const bytes = Math.max(compactBytes, collectBytes);
  // A cluster node keeps old versions for MVCC reads, and collects them itself.
  if (role !== 'standalone' || bytes < Math.max(RECLAIM_BYTES_MIN, RECLAIM_SHARE_MIN * totalBytes)) return undefined;
  const isOpen = mayBeOpen(survey);
  return {
    id: 'reclaimable-space',
    severity: 'note',
    summary: 'Old versions and deleted rows take much of the space.',
    evidence: [`about ${formatBytes(bytes)} of ${formatBytes(totalBytes)} (${formatPercent(bytes, totalBytes)})`],
    advice: `The database frees it over time. To free it now, ${isOpen ? 'call db.compact() in the process' : 'compact it'}.`,
    commands: (isOpen ? ['space'] : ['compact', 'vlog gc']).map((name) => command(name, survey)),
  };
}
