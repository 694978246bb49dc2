/** The findings about the indexes of a workdir or a cluster. */

import { shellWord } from '../../../base/text/shell-word.js';
import { formatCountOf } from '../../../base/text/units.js';
import { formatPath } from '../../decoded-rows/collections.js';
import type { IndexSurvey } from '../survey.js';
import type { Candidate } from './diagnosis.js';

type Indexes = IndexSurvey['unready'];

/**
 * `target` has the flags that name the workdir or the cluster, and is undefined if a rebuild might be refused.
 * `mayBeRunning` is true if a process may still be working on a backfill.
 */
export function checkIndexes(
  { unready, upgrades = [], unchecked }: IndexSurvey,
  target: string | undefined,
  mayBeRunning: boolean,
): Candidate[] {
  const facts = (indexes: Indexes): Pick<Candidate, 'evidence' | 'commands'> => ({
    evidence: indexes.map(({ collection, name, state }) => `${name} of ${collection.join(' > ')} is ${state}`),
    commands: target === undefined ? [] : indexes.map((index) => rebuildCommand(index, target)),
  });
  return [
    {
      id: 'index-stale',
      severity: 'warning',
      summary: 'Indexes cannot be read until they are rebuilt.',
      advice: 'Rebuild each of them with "nokv index rebuild", or with rebuild() in your program.',
      ...facts(unready.filter(({ state }) => state === 'stale')),
    },
    {
      id: 'index-unfinished',
      severity: mayBeRunning ? 'note' : 'warning',
      summary: `The build of an index ${mayBeRunning ? 'has not finished' : 'was interrupted'}.`,
      advice:
        (mayBeRunning ? 'If "nokv index list" shows no progress, rebuild the index. ' : 'Rebuild the index. ') +
        'Until then, it can be read only if it was ready before.',
      ...facts(unready.filter(({ state }) => state !== 'stale')),
    },
    {
      id: 'upgrade-unfinished',
      severity: 'warning',
      summary: 'No program can use these collections until their upgrades have finished.',
      evidence: upgrades.map(
        ({ collection, from, version, rows }) =>
          `${formatPath(collection)} is being upgraded from version ${from} to ${version}, with ${formatCountOf(rows, 'row')} done`,
      ),
      advice:
        (mayBeRunning ? 'If "nokv collections" shows no progress, start' : 'Start') +
        ' the program that has the new version. It continues the upgrade, or names the row that stops it.',
    },
    {
      id: 'indexes-not-checked',
      severity: 'note',
      summary: 'The definitions of the indexes could not be read.',
      evidence: unchecked,
      advice: '"nokv index list" shows the state of each index.',
    },
  ];
}

function rebuildCommand({ collection, name }: Indexes[number], target: string): string {
  const flags = collection.map((part) => `--collection ${shellWord(part)}`).join(' ');
  return `nokv index rebuild ${shellWord(name)} ${flags} ${target}`;
}
