/**
 * Derives the doctor's findings from a cluster survey, without I/O. Regions with the same problem share one finding,
 * which explains the first of them.
 */

import { accessArguments, type AccessFlags } from '../../../base/text/access-arguments.js';
import { shellWord } from '../../../base/text/shell-word.js';
import { formatCountOf, formatDuration } from '../../../base/text/units.js';
import type { ClusterSurvey, RegionTrouble } from '../survey.js';
import { alarmFindings } from './alarm-checks.js';
import { BACKUP_NOTICES, backupStatusOf } from './backup-status.js';
import { type Candidate, type Diagnosis, diagnosisOf, type Finding } from './diagnosis.js';
import { checkDisk, STORE_ADVICE } from './disk-check.js';
import { checkEncryption } from './encryption-checks.js';
import { checkExposure } from './exposure-check.js';
import { checkIndexes } from './index-checks.js';
import { checkSlowRequests } from './slow-check.js';
import { steeringFindings } from './steering-checks.js';

type ClusterFlags = AccessFlags & { readonly cluster?: string | undefined };

const REGION_IDS_MAX = 12;
const LOCAL_START = 'For a local cluster, run "nokv cluster start".';

const RECOVER_ADVICE =
  'If their disks are lost for good, run "nokv recover plan --lost-stores IDS --out FILE", and then "nokv recover apply FILE --yes"; ' +
  'see docs/operations/disasters.md.';

interface RegionRule extends Omit<Finding, 'evidence' | 'commands'> {
  readonly trouble: RegionTrouble;
}

const REGION_RULES: readonly RegionRule[] = [
  {
    trouble: 'no-leader',
    id: 'no-leader',
    severity: 'error',
    summary: 'Regions without a leader cannot be read or written.',
    advice: `An election takes a few seconds. If it lasts longer, bring back a majority of the replicas. ${RECOVER_ADVICE}`,
  },
  {
    trouble: 'down-peer',
    id: 'replica-down',
    severity: 'warning',
    summary: 'Replicas are down. One more failure may stop their regions.',
    advice:
      'If the store has an alarm, follow the advice for that alarm. Otherwise restart the store. ' +
      'Replace or remove a replica only if its data is permanently lost.',
  },
  {
    trouble: 'cut-off-peer',
    id: 'replica-cut-off',
    severity: 'warning',
    summary: 'Replicas are running, but do not answer their leaders. One more failure may stop their regions.',
    advice: 'Check the network between the stores, and the log of the store that does not answer.',
  },
  {
    trouble: 'few-voters',
    id: 'few-voters',
    severity: 'warning',
    summary: 'Regions have too few healthy replicas until a new one has caught up.',
    advice: 'Wait, and stop no other store meanwhile.',
  },
  {
    trouble: 'not-redundant',
    id: 'not-redundant',
    severity: 'warning',
    summary: 'Regions have too few replicas after a recovery. One more failure may stop them, or lose their data.',
    advice:
      'Start stores with --join and new store ids. PD then adds replicas; without PD, run "nokv regions add-peer". ' +
      'See docs/operations/disasters.md.',
  },
  {
    trouble: 'few-replicas',
    id: 'few-replicas',
    severity: 'note',
    summary: 'Regions have fewer than three replicas, and a store is free.',
    advice: 'Add replicas, unless this number is intended.',
  },
  {
    trouble: 'lagging',
    id: 'replica-behind',
    severity: 'note',
    summary: 'Replicas are catching up.',
    advice: 'Wait. If the lag grows, check the disk and the network of that store.',
  },
  {
    trouble: 'old-lock',
    id: 'old-lock',
    severity: 'warning',
    summary: 'A transaction has held locks for more than a minute.',
    advice: 'Find the client that is stuck in its commit, and stop it.',
  },
];

/** `flags` are the connection flags, which the suggested commands repeat. */
export function diagnoseCluster(survey: ClusterSurvey, flags: ClusterFlags): Diagnosis {
  const { stores, regions, controlPlane } = survey;
  const target = flags.cluster ?? '';
  const cluster = shellWord(target) + accessArguments(flags);
  const overview = `${formatCountOf(stores.length, 'store')}, ${formatCountOf(regions.length, 'region')}, control plane: ${controlPlane}`;
  // The alarm names the reserve of the store, which is larger than that of its engine.
  const fullNodes = new Set(survey.alarms.filter(({ kind }) => kind === 'disk-full').map(({ node }) => node));
  const notice = survey.backups?.isUnanswered === true ? BACKUP_NOTICES.unanswered : BACKUP_NOTICES.cluster(cluster);
  const backups = survey.backups && backupStatusOf(survey.backups, notice);
  return diagnosisOf({ kind: 'cluster', target, overview, ...(backups && { backups }) }, [
    ...alarmFindings(survey.alarms, cluster),
    ...possibleFindings(survey, cluster),
    checkPdVoters(survey),
    ...probeFindings(survey, cluster),
    ...stores
      .filter(({ id }) => !fullNodes.has(`store ${id}`))
      .map((store) =>
        checkDisk(store, `The disk of store ${store.id}`, {
          text: STORE_ADVICE,
          commands: [`nokv space --cluster ${cluster}`, `nokv compact --cluster ${cluster} --store ${store.id}`],
        }),
      ),
    ...REGION_RULES.map((rule) => checkRegions(rule, survey, cluster)),
    ...steeringFindings(survey, cluster),
    checkExposure(survey.exposedFiles),
    checkSlowRequests(survey.slowSeconds, cluster),
    ...checkEncryption(survey),
    ...(survey.indexes ? checkIndexes(survey.indexes, `--cluster ${cluster}`, true) : []),
  ]);
}

function checkPdVoters({ missingVotes }: ClusterSurvey): Candidate {
  return {
    id: 'control-plane-few-voters',
    severity: 'warning',
    summary: 'PD has too few members that can vote. One more failure may stop PD.',
    evidence: missingVotes,
    advice:
      'Stop no other member meanwhile. A new member votes within seconds; if it does not, check its log and the network. ' +
      'Start a missing member with --join.',
  };
}

function possibleFindings(survey: ClusterSurvey, cluster: string): Candidate[] {
  const storesIn = (...states: string[]): string[] =>
    survey.stores.filter(({ state }) => states.includes(state)).map(({ id, address }) => `store ${id} at ${address}`);
  return [
    {
      id: 'control-plane-down',
      severity: 'error',
      summary: 'PD does not answer. Transactions cannot get timestamps.',
      evidence: survey.controlPlane === 'down' ? [survey.controlPlaneError] : [],
      advice:
        'If a member has an alarm, follow the advice for that alarm. ' +
        `Otherwise restart a majority of the "nokv pd" processes. ${LOCAL_START}`,
    },
    {
      id: 'control-plane-member-down',
      severity: 'warning',
      summary: 'PD members are down. One more failure may stop PD.',
      evidence: survey.controlPlaneMembers
        .filter(({ isUp }) => !isUp)
        .map(({ id, address }) => `member ${id} at ${address}`),
      advice: `Check the network, or restart their "nokv pd" processes. ${LOCAL_START}`,
    },
    {
      id: 'keys-unserved',
      severity: 'error',
      summary: 'No reachable store serves these keys.',
      evidence: survey.gaps,
      advice: `Restart the stores that are down, with their existing disks. ${RECOVER_ADVICE}`,
    },
    {
      id: 'store-down',
      severity: 'warning',
      summary: 'Stores do not answer.',
      evidence: storesIn('down'),
      advice:
        'Check the network, and their logs: a store that is short of file descriptors closes new connections. Restart those that ' +
        `are not running, with their existing disks. ${LOCAL_START}`,
      commands: [`nokv regions --cluster ${cluster}`],
    },
    {
      id: 'store-silent',
      severity: 'warning',
      summary: 'Stores are running, but do not report to PD.',
      evidence: storesIn('silent', 'dead'),
      advice: 'This is normal for a few seconds after a start. If it lasts, check their --pd flag and the network.',
      commands: [`nokv stores --cluster ${cluster}`],
    },
    ...clockFindings(survey, cluster),
    {
      id: 'move-blocked',
      severity: 'note',
      summary: 'PD needs to move replicas, but cannot.',
      evidence: survey.blockedMoves,
      advice: 'It usually needs another store, or one with more free space.',
      commands: [`nokv pd operators --cluster ${cluster}`],
    },
  ];
}

function probeFindings(
  { corruptRegions, failedProbes, restore, stalledRepairs, unchecked }: ClusterSurvey,
  cluster: string,
): Candidate[] {
  const explain = (regionId = 0): string =>
    `nokv regions ${regionId === 0 ? '' : `explain ${regionId} `}--cluster ${cluster}`;
  return [
    {
      id: 'no-healthy-replica',
      severity: 'error',
      summary: 'Every replica of some regions is corrupt, so the cluster cannot repair them.',
      evidence: corruptRegions.slice(0, REGION_IDS_MAX).map((regionId) => `region ${regionId}`),
      advice:
        'Keep the workdirs of their stores: each replica may hold keys that the others have lost. List the lost keys of each store with ' +
        '"nokv check". Export each range while a store that has it leads ("nokv regions transfer-leader", "nokv export --from --to"), ' +
        'and import the rows into a new cluster. Or restore a backup.',
      commands: [explain(corruptRegions[0])],
    },
    {
      id: 'restore-unfinished',
      severity: 'error',
      summary: 'The restore of a backup has not finished. The stores refuse all other clients.',
      evidence: restore === undefined ? [] : [restore],
      advice:
        'If "nokv backup restore" no longer runs, run it again with the same flags. To give up, and delete the rows that it has ' +
        'restored, run it with --abandon.',
    },
    {
      id: 'probe-failed',
      severity: 'error',
      summary: 'Regions have a leader, but cannot be read or written.',
      evidence: failedProbes.map(({ regionId, reason }) => `region ${regionId} ${reason}`),
      advice:
        'Check the disks, the load and the network of their stores. If only the leader is at fault, restart its store.',
      commands: [explain(failedProbes[0]?.regionId)],
    },
    {
      id: 'repair-stalled',
      severity: 'warning',
      summary: 'The repair of some regions makes no progress.',
      evidence: stalledRepairs.map(({ regionId, reason }) =>
        regionId === 0 ? reason : `region ${regionId}: ${reason}`,
      ),
      advice: 'A repair needs a majority of healthy replicas, and a store with free disk space.',
      commands: [explain(stalledRepairs[0]?.regionId)],
    },
    {
      id: 'not-checked',
      severity: 'note',
      summary: 'Some checks were not possible.',
      evidence: unchecked,
      advice: 'The page /health of a node shows its own state.',
    },
  ];
}

function clockFindings({ clocks }: ClusterSurvey, cluster: string): Candidate[] {
  const { leadMs, wrongClocks } = clocks;
  return [
    {
      id: 'time-ahead',
      severity: 'error',
      summary: 'The cluster time is ahead of the clocks. Rows with expiresAt expire too early.',
      evidence: leadMs === 0 ? [] : [`the cluster time is ${formatDuration(leadMs)} ahead`],
      advice: 'Check that the clocks of all machines are right, and then realign the time.',
      commands: [`nokv stores realign-time --cluster ${cluster}`],
    },
    {
      id: 'clock-wrong',
      severity: 'warning',
      summary: 'The clocks of some stores differ from those of the others.',
      evidence: wrongClocks.map(
        ({ id, aheadMs }) => `store ${id} is ${formatDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`,
      ),
      advice: 'Synchronize their clocks. The cluster ignores them only while they are a minority.',
    },
  ];
}

function checkRegions({ trouble, ...rule }: RegionRule, survey: ClusterSurvey, cluster: string): Finding | undefined {
  const ids = survey.regions.filter(({ troubles }) => troubles.includes(trouble)).map(({ id }) => id);
  const [first] = ids;
  if (first === undefined) return undefined;
  const listed = ids.slice(0, REGION_IDS_MAX).join(', ') + (ids.length > REGION_IDS_MAX ? ', ...' : '');
  const reasons = survey.explain(first);
  return {
    ...rule,
    evidence: [
      `${formatCountOf(ids.length, 'region')}: ${listed}`,
      ...reasons.map((text) => `region ${first}: ${text}`),
    ],
    // The explanation offers commands that change members or drop history. Those need a decision, so they are not
    // repeated here.
    commands: [`nokv regions explain ${first} --cluster ${cluster}`],
  };
}
