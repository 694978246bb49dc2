/**
 * What the command line knows about the commands that can last: what they show while they are silent, and what they say
 * after Ctrl-C.
 *
 * A command without an entry here, and without a peer to wait for, must be instant. It installs no signal handler, so
 * the system ends it at once. test/cli/terminal checks every command against this rule.
 */

export interface LongWork {
  /** The text of the status line while the command shows nothing else. */
  readonly label: string;
  /** Says which state an interruption leaves, and how to go on. */
  readonly hint: string;
  /** True if the command waits for other processes, which may never answer. */
  readonly hasPeers?: boolean;
}

const AGAIN = 'Run the command again';
const UNCHANGED = `Nothing was changed. ${AGAIN}`;
const CONTINUE = `The finished steps are kept. ${AGAIN} to continue`;
const MAY_APPLY =
  'A change that was already sent may still take effect. Check that, and run the command again if necessary';

const reading = (label: string): LongWork => ({ label, hint: UNCHANGED });
const noOutput = (label: string): LongWork => ({
  label,
  hint: `The unfinished output was discarded. ${AGAIN}`,
});
const ofNodes = (label: string, hint: string): LongWork => ({
  label,
  hint: `"nokv cluster ps" shows which nodes run. ${hint}`,
  hasPeers: true,
});
const BENCHMARK: LongWork = { label: 'Preparing', hint: `No report was written. ${AGAIN}` };

const LONG_WORK: Readonly<Record<string, LongWork>> = {
  'backup:create': {
    label: 'Backing up',
    hint: `The earlier backups are intact. ${AGAIN}; the backup of a workdir reuses what was copied`,
  },
  'backup:list': reading('Reading the backups'),
  'backup:prune': {
    label: 'Pruning',
    hint: `The backups that are left are intact. ${AGAIN} to remove the rest`,
  },
  'backup:restore': {
    label: 'Restoring',
    hint: `The backups are unchanged, and an unfinished restore serves no client. ${AGAIN} to finish it`,
  },
  'backup:verify': reading('Verifying'),
  'bench:transfer': {
    ...BENCHMARK,
    hint: `No report was written, and accounts that are left in a cluster expire after a day. ${AGAIN}`,
  },
  'bench:ycsb': BENCHMARK,
  check: reading('Checking'),
  'cluster:down': ofNodes('Deleting the cluster', `${AGAIN} to delete the rest`),
  'cluster:health': reading('Waiting for the cluster'),
  'cluster:start': ofNodes('Starting', `${AGAIN} to wait until they are ready`),
  'cluster:stop': ofNodes('Stopping', `${AGAIN} to stop them`),
  collections: reading('Reading'),
  compact: { label: 'Compacting', hint: CONTINUE },
  count: reading('Counting'),
  del: {
    label: 'Deleting',
    hint: `Some or all of the rows may still exist. ${AGAIN} to delete them`,
  },
  doctor: reading('Checking'),
  export: {
    label: 'Exporting',
    hint: `The export is incomplete, and has written or replaced no file. ${AGAIN}`,
  },
  import: {
    label: 'Importing',
    hint: 'The rows that were written are kept. Run the same command again to import the rest',
  },
  'index:check': reading('Checking'),
  'index:drop': {
    label: 'Dropping the index',
    hint: `If "nokv index list" still shows the index, run the command again. Otherwise the next change of an index deletes its entries`,
  },
  'index:get': reading('Searching'),
  'index:list': reading('Reading'),
  'index:rebuild': {
    label: 'Rebuilding',
    hint: `The rows are unchanged, and an index that was ready can still be read. ${AGAIN} to finish the rebuild`,
  },
  'key:change': { label: 'Changing the key', hint: `One of the two keys works. ${AGAIN}` },
  'key:show': reading('Reading'),
  largest: reading('Measuring'),
  'migrate:init': { label: 'Converting the workdir', hint: UNCHANGED },
  'migrate:plan': reading('Checking'),
  'migrate:report': reading('Checking'),
  'migrate:rollback': { label: 'Rolling back', hint: CONTINUE },
  'migrate:verify': reading('Reading'),
  'raft:dump': reading('Reading the Raft log'),
  'recover:apply': {
    label: 'Recovering',
    hint: `The finished steps are kept. ${AGAIN} with the same plan. Until it finishes, the indexes of its ranges may be wrong`,
  },
  'redis:import': {
    label: 'Importing',
    hint: `The keys that were written are complete, and are kept. ${AGAIN}`,
  },
  repair: noOutput('Repairing'),
  scan: reading('Searching'),
  sim: reading('Simulating'),
  space: reading('Measuring'),
  'sst:build': noOutput('Building'),
  'sst:dump': reading('Reading'),
  'sst:export': noOutput('Exporting'),
  'sst:inspect': reading('Reading'),
  'sst:ingest': {
    label: 'Ingesting',
    hint: `A workdir is unchanged, and a cluster keeps the parts that it has received. ${AGAIN}`,
  },
  'stores:rejoin': { label: 'Waiting for the cluster', hint: CONTINUE },
  undo: {
    label: 'Undoing',
    hint: `The keys that were changed stay so. ${AGAIN} with the times that it has printed`,
  },
  upgrade: { label: 'Upgrading', hint: CONTINUE },
  'vlog:gc': { label: 'Collecting garbage', hint: CONTINUE },
};

/** The start of `cluster up`. */
export const STARTING_NODES: LongWork = ofNodes('Starting', `Their data is kept. ${AGAIN}`);

/** The start of a server that needs a cluster. */
export const CONNECTING: LongWork = {
  label: 'Waiting for the cluster',
  hint: 'The command had not connected yet. Check that the cluster runs, and run the command again',
};

/**
 * These commands run until they are stopped. They handle the signals themselves, and their shutdown has no time limit.
 */
const SERVERS: ReadonlySet<string> = new Set([
  ...['serve', 'pd', 'redis', 'ui', 'backup:follow', 'cluster:up', 'migrate:run'],
  ...['watch', 'top', 'shell', 'cluster:logs'],
]);

/** The other commands that change nothing in a cluster. */
const CLUSTER_READS: ReadonlySet<string> = new Set([
  ...['get', 'stats', 'stores', 'regions', 'regions:explain', 'regions:verify', 'pd:operators', 'pd:members'],
  ...['clients', 'slow', 'cluster:info', 'migrate:status', 'recover:plan'],
  ...['role:list', 'user:list', 'user:export'],
]);

/**
 * Returns undefined for a server, and for a command that is instant with these flags. `id` is oclif's, such as
 * "sst:build".
 */
export function longWorkOf(id: string, flags: Readonly<Record<string, unknown>>): LongWork | undefined {
  if (SERVERS.has(id)) return undefined;
  const known = LONG_WORK[id];
  const peer = flags['cluster'] === undefined ? flags['expvar'] : 'the cluster';
  if (typeof peer !== 'string') {
    const hasUrl = ['to', 'from', 'of'].some((name) => /^s3:\/\//i.test(flags[name] as string));
    return known !== undefined && hasUrl ? { ...known, hasPeers: true } : known;
  }
  const hint = CLUSTER_READS.has(id) ? UNCHANGED : MAY_APPLY;
  return { label: `Waiting for ${peer}`, hint, hasPeers: true, ...known };
}
