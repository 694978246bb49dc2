/**
 * Alarms are the faults that a node has noticed about itself. A node sends them with its status. Doctor, `/health`, the
 * cluster page and the metric `nokv_alarm` all take their wording from the table in this file.
 */

export interface AlarmRule {
  /** What the alarm means, as a sentence that follows the name of the node. */
  readonly meaning: string;
  /** What an operator can do. alarm-text.ts replaces REGION and STORE by the ids, and doctor replaces ADDRESSES. */
  readonly help: string;
  /**
   * `failure`: the node cannot do part of its work, and `/health` answers 503. `warning`: the node works, but needs
   * attention.
   */
  readonly severity: 'failure' | 'warning';
}

const ALARM_RULES = {
  'corrupt-replica': {
    meaning: 'has a corrupt replica',
    help: 'The store fetches the replica again by itself. Follow the repair with: nokv regions explain REGION',
    severity: 'failure',
  },
  'corrupt-store': {
    meaning: 'has a corrupt file that belongs to no single replica',
    help: 'Stop the node, and let it fetch its replicas again with: nokv stores rejoin --workdir WORKDIR --cluster ADDRESSES',
    severity: 'failure',
  },
  'replica-mismatch': {
    meaning: 'has found replicas with different rows',
    help: 'Find the rows that differ with: nokv regions verify',
    severity: 'failure',
  },
  'lost-replica': {
    meaning: 'leads a region that has lost a replica',
    help: 'The leader replaces the replica by itself. Follow the repair with: nokv regions explain REGION',
    severity: 'warning',
  },
  'duplicate-store': {
    meaning: 'has seen two processes with one store id',
    help: 'Stop the process that should not run. The addresses of the stores are listed by: nokv stores',
    severity: 'warning',
  },
  'disk-full': {
    meaning: 'has a full disk',
    help:
      'Free or add disk space. "nokv space --cluster" names the command that would free most, such as "nokv compact --cluster". ' +
      'Or move the replicas away with: nokv stores drain STORE',
    severity: 'failure',
  },
  'disk-slow': {
    meaning: 'has a disk that is much slower than those of its peers',
    help: 'Check the disk. Before you replace it, move the replicas away with: nokv stores drain STORE',
    severity: 'warning',
  },
  'disk-error': {
    meaning: 'gets errors from its disk',
    help: 'Check the kernel log of the machine. Before you replace the disk, move the replicas away with: nokv stores drain STORE',
    severity: 'failure',
  },
  'background-failed': {
    meaning: 'cannot flush or compact its data',
    help: 'Check the log and the disk of the node. If the alarm stays after you have removed the cause, restart the node',
    severity: 'failure',
  },
  descriptors: {
    meaning: 'is short of file descriptors',
    help: 'Raise the limit (ulimit -n, or LimitNOFILE in a systemd unit), and restart the node',
    severity: 'warning',
  },
  'pd-unreachable': {
    meaning: 'cannot reach the placement driver',
    help: 'Check the network between the store and PD, and the members of PD with: nokv doctor --cluster ADDRESSES',
    severity: 'warning',
  },
  overloaded: {
    meaning: 'refuses requests because it is overloaded',
    help: 'Send less, or add stores. Find the busy regions with: nokv top --cluster ADDRESSES',
    severity: 'warning',
  },
  'certificate-expiring': {
    meaning: 'has a TLS certificate that expires soon',
    help: 'Replace its TLS files, and send it SIGHUP; see docs/operations/certificates.md',
    severity: 'warning',
  },
  'certificate-expired': {
    meaning: 'has a TLS certificate that is expired or not valid yet, so new connections fail',
    help: 'Check its clock. Replace its TLS files, and send it SIGHUP; see docs/operations/certificates.md',
    severity: 'failure',
  },
  'tls-reload-failed': {
    meaning: 'has refused its new TLS files, and still uses the old ones',
    help: 'Fix the files before the node restarts, and send it SIGHUP again',
    severity: 'warning',
  },
} as const satisfies Record<string, AlarmRule>;

export type AlarmKind = keyof typeof ALARM_RULES;

export const ALARM_KINDS = Object.keys(ALARM_RULES) as readonly AlarmKind[];

export interface Alarm {
  /** An AlarmKind, unless the alarm comes from a later release. */
  readonly kind: string;
  /** The affected region, or 0 if the alarm concerns the whole node. */
  readonly regionId: number;
  /** The particulars, such as the file or the error message. */
  readonly detail: string;
  /** The time since the alarm was raised. */
  readonly ageMs: number;
}

const UNKNOWN_RULE: AlarmRule = {
  meaning: 'has an alarm that this release does not know',
  help: 'Run the doctor of the release that the node runs',
  severity: 'warning',
};

export function ruleOf(kind: string): AlarmRule {
  return Object.hasOwn(ALARM_RULES, kind) ? ALARM_RULES[kind as AlarmKind] : UNKNOWN_RULE;
}
