/** The findings of a cluster. All regions with the same trouble are one finding, which explains the first of them. Pure. */
import { shellWord } from '../../base/shell-word.js';
import type { ClusterSurvey, RegionTrouble } from '../../base/survey.js';
import { formatCountOf, formatDuration } from '../format/units.js';
import { type Diagnosis, diagnosisOf, type Finding } from './diagnosis.js';
import { checkDisk } from './disk-check.js';

/** Suggested commands repeat these flags. They never repeat --secret. */
const FILE_FLAGS = ['secret-file', 'tls-ca', 'tls-cert', 'tls-key'] as const;
type ClusterFlags = Partial<Record<'cluster' | (typeof FILE_FLAGS)[number], string | undefined>>;

const REGION_IDS_MAX = 12;
const LOCAL_START = 'For a cluster made by "nokv cluster up", "nokv cluster start" does that.';

interface RegionRule extends Omit<Finding, 'evidence' | 'commands'> {
  readonly trouble: RegionTrouble;
}

const REGION_RULES: readonly RegionRule[] = [
  {
    trouble: 'no-leader',
    id: 'no-leader',
    severity: 'error',
    summary: 'Regions without a leader cannot be read or written.',
    advice:
      'An election takes a few seconds. If it lasts longer, bring back a majority of the replicas.',
  },
  {
    trouble: 'down-peer',
    id: 'replica-down',
    severity: 'warning',
    summary: 'Replicas are down. One more failure may stop their regions.',
    advice: 'Bring the store back. Replace or remove a replica only if it is lost for good.',
  },
  {
    trouble: 'few-replicas',
    id: 'few-replicas',
    severity: 'note',
    summary: 'Regions have fewer than three replicas, and a store is free.',
    advice: 'Add replicas, unless you want so few.',
  },
  {
    trouble: 'lagging',
    id: 'replica-behind',
    severity: 'note',
    summary: 'Replicas are catching up.',
    advice: 'Wait. If the distance grows, check the disk and the network of that store.',
  },
  {
    trouble: 'old-lock',
    id: 'old-lock',
    severity: 'warning',
    summary: 'A transaction has held locks for more than a minute.',
    advice: 'Find the client that hangs in its commit, and end it.',
  },
];

/** `flags`: how the cluster was reached. */
export function diagnoseCluster(survey: ClusterSurvey, flags: ClusterFlags): Diagnosis {
  const { stores, regions, controlPlane } = survey;
  const target = flags.cluster ?? '';
  const files = FILE_FLAGS.flatMap((name) =>
    flags[name] === undefined ? [] : [`--${name}`, flags[name]],
  );
  const cluster = [target, ...files].map(shellWord).join(' ');
  const overview = `${formatCountOf(stores.length, 'store')}, ${formatCountOf(regions.length, 'region')}, control plane: ${controlPlane}`;
  return diagnosisOf({ kind: 'cluster', target, overview }, [
    ...possibleFindings(survey, cluster).filter(({ evidence }) => evidence.length > 0),
    ...stores.map((store) =>
      checkDisk(store, `The disk of store ${store.id}`, `nokv top --cluster ${cluster}`),
    ),
    ...REGION_RULES.map((rule) => checkRegions(rule, survey, cluster)),
  ]);
}

/** Those without evidence do not apply. */
function possibleFindings(survey: ClusterSurvey, cluster: string): Finding[] {
  const storesIn = (...states: string[]): string[] =>
    survey.stores
      .filter(({ state }) => states.includes(state))
      .map(({ id, address }) => `store ${id} at ${address}`);
  return [
    {
      id: 'control-plane-down',
      severity: 'error',
      summary: 'The control plane does not answer. Transactions over several regions wait.',
      evidence: survey.controlPlane === 'down' ? [survey.controlPlaneError] : [],
      advice: `Start a majority of the "nokv pd" processes again. ${LOCAL_START}`,
      commands: [],
    },
    {
      id: 'control-plane-member-down',
      severity: 'warning',
      summary: 'Members of the control plane are down. One more failure may stop it.',
      evidence: survey.controlPlaneMembers
        .filter(({ isUp }) => !isUp)
        .map(({ id, address }) => `member ${id} at ${address}`),
      advice: `Check the network, or start their "nokv pd" processes again. ${LOCAL_START}`,
      commands: [],
    },
    {
      id: 'keys-unserved',
      severity: 'error',
      summary: 'No store that answers has these keys.',
      evidence: survey.gaps,
      advice: 'Start the stores that are down, on the disks that they had.',
      commands: [],
    },
    {
      id: 'store-down',
      severity: 'warning',
      summary: 'Stores do not answer.',
      evidence: storesIn('down'),
      advice: `Check the network, or start them again on the disks that they had. ${LOCAL_START}`,
      commands: [`nokv regions --cluster ${cluster}`],
    },
    {
      id: 'store-silent',
      severity: 'warning',
      summary: 'Stores run, but do not report to the control plane.',
      evidence: storesIn('silent', 'dead'),
      advice:
        'This is normal for a few seconds after a start. If it lasts, check their --pd flag and the network.',
      commands: [`nokv stores --cluster ${cluster}`],
    },
    ...clockFindings(survey, cluster),
    {
      id: 'move-blocked',
      severity: 'note',
      summary: 'The control plane should move replicas, and cannot.',
      evidence: survey.blockedMoves,
      advice: 'Most often it needs one more store, or one with more room.',
      commands: [`nokv pd operators --cluster ${cluster}`],
    },
  ];
}

function clockFindings({ clocks }: ClusterSurvey, cluster: string): Finding[] {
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
        ({ id, aheadMs }) =>
          `store ${id} is ${formatDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`,
      ),
      advice: 'Synchronize their clocks. The cluster ignores them only while they are a minority.',
      commands: [],
    },
  ];
}

function checkRegions(
  { trouble, ...rule }: RegionRule,
  survey: ClusterSurvey,
  cluster: string,
): Finding | undefined {
  const ids = survey.regions
    .filter(({ troubles }) => troubles.includes(trouble))
    .map(({ id }) => id);
  const [first] = ids;
  if (first === undefined) return undefined;
  const listed =
    ids.slice(0, REGION_IDS_MAX).join(', ') + (ids.length > REGION_IDS_MAX ? ', ...' : '');
  const reasons = survey.explain(first);
  return {
    ...rule,
    evidence: [
      `${formatCountOf(ids.length, 'region')}: ${listed}`,
      ...reasons.map((text) => `region ${first}: ${text}`),
    ],
    // The explanation offers commands that change members or drop history. Those need a decision, so they are not repeated here.
    commands: [`nokv regions explain ${first} --cluster ${cluster}`],
  };
}
