/**
 * Answers the questions of rpc/messages/inspect.ts with the code that inspects a workdir on the command line. A running
 * store calls it in a thread of its own (inspection-thread.ts), because it reads files synchronously.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { gapsBetween, overlaps } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import type { LargestQuestion, Question, SpaceQuestion } from '../../../cluster/rpc/messages/inspect.js';
import { boundsOf } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE, familyName } from '../../../engine/key.js';
import type { FamilyName } from '../../../engine/options.js';
import { openClusterDb } from '../../../engine/region/cluster-db.js';
import { formatTaggedJson } from '../../decoded-rows/tagged-json.js';
import { type LargestPart, measureRanges } from '../largest.js';
import { findKey, type FoundKey } from './find-key.js';
import { storedRegionsOf } from './stored-regions.js';
import { readSpace, type WorkdirSpace } from './workdir-space.js';

/** The report for each subject. Command lines of other releases read these fields, so add only optional ones. */
export interface Answers {
  readonly space: WorkdirSpace;
  readonly largest: LargestPart;
  readonly find: FoundKey;
}

/** The store's own thread copies the report into a response. */
const REPORT_LENGTH_MAX = 8 * MIB;
/** A pass reads each block once, so larger caches would only take memory. */
const CACHES = { cacheBytes: MIB, indexCacheBytes: 8 * MIB };
const FAMILIES = [FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE];

type OnProgress = (done: number, total?: number) => void;

/**
 * Resolves with the report as tagged JSON.
 * @throws NokvError NOKV_EPOCH if the store has no replica of a range; NOKV_INVALID; the errors of the inspectors
 */
export async function answer(env: Env, workdir: string, question: Question, onProgress: OnProgress): Promise<string> {
  const json = formatTaggedJson(await reportOn(env, workdir, question, onProgress));
  if (json.length <= REPORT_LENGTH_MAX) return json;
  throw new NokvError('NOKV_INVALID', 'Cannot send the report: it is too large', { hint: 'Give a lower --limit' });
}

function reportOn(env: Env, workdir: string, question: Question, onProgress: OnProgress): Promise<unknown> {
  switch (question.subject) {
    case 'space':
      return spaceOf(env, workdir, question, onProgress);
    case 'largest':
      mustBeUserFamily(question.family);
      return largestOf(env, workdir, question, onProgress);
    case 'find':
      question.families.forEach(mustBeUserFamily);
      return findKey(env, workdir, question.key, question.families, question.versionsMax);
  }
}

/** The other families hold rows such as the users of the cluster. */
function mustBeUserFamily(family: number): void {
  if (!FAMILIES.includes(family)) throw new NokvError('NOKV_INVALID', `Cannot inspect the column family ${family}`);
}

async function spaceOf(
  env: Env,
  workdir: string,
  { namesKeys }: SpaceQuestion,
  onProgress: OnProgress,
): Promise<WorkdirSpace> {
  const report = await readSpace(env, workdir, { onProgress });
  if (namesKeys) return report;
  const { collections: _, findings, ...rest } = report;
  return { ...rest, findings: findings.map(({ kind, file, offset, what }) => ({ kind, file, offset, what })) };
}

async function largestOf(
  env: Env,
  workdir: string,
  { family, ranges, count, depth }: LargestQuestion,
  onProgress: OnProgress,
): Promise<LargestPart> {
  const opened = await openClusterDb(env, workdir, { readOnly: true, ...CACHES });
  try {
    // The regions and the rows come from one state, so a replica that has moved away cannot pass for an empty one.
    const gaps = gapsBetween(storedRegionsOf(opened).rows.filter(({ state }) => state === 'live'));
    if (ranges.some((range) => gaps.some((gap) => overlaps(gap, range)))) {
      throw new NokvError('NOKV_EPOCH', 'Cannot measure the keys: their region has left the store');
    }
    for (const range of ranges) opened.lost.checkRange(range);
    const columnFamily = familyName(family) as FamilyName;
    const scans = ranges.map((range) => ({ columnFamily, ...boundsOf(range) }));
    return await measureRanges(opened.db, scans, {
      count,
      depth,
      onProgress: (rows) => Promise.resolve(onProgress(rows)),
    });
  } finally {
    await opened.db.close();
  }
}
