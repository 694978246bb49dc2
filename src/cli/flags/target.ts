/**
 * Commands that work on a workdir or on a cluster take one of the two. A flag wins over the environment variable of the
 * other one; two flags, or two variables, are refused.
 */
import { NokvError } from '../../base/errors.js';

/** What oclif's parser gives. */
interface Parsed {
  readonly flags: Record<string, unknown>;
  readonly raw: readonly { readonly type: string; readonly flag?: string }[];
  readonly metadata: {
    readonly flags: Readonly<Record<string, { readonly setFromDefault?: boolean } | undefined>>;
  };
}

/**
 * Leaves one of the places. `known`: the flags of the command. `other`: a flag that names another place; '': there is none.
 * @throws NokvError NOKV_INVALID
 */
export function selectTarget(parsed: Parsed, known: object, other = ''): void {
  const { flags, raw, metadata } = parsed;
  if (other === 'expvar') refuseSecondPlace(parsed);
  if (!('cluster' in known) || isElsewhere(parsed, other)) return;
  const [hasWorkdir, hasCluster] = [flags['workdir'] !== undefined, flags['cluster'] !== undefined];
  if (!hasWorkdir && !hasCluster && other === 'expvar') throw missingProcess(known);
  if (!hasCluster && !('workdir' in known)) {
    throw new NokvError('NOKV_INVALID', 'Missing required flag cluster', {
      hint: 'Give --cluster HOST:PORT, or set NOKV_CLUSTER',
    });
  }
  if (!hasWorkdir && !hasCluster) {
    throw new NokvError('NOKV_INVALID', 'Missing required flag workdir', {
      hint: 'Give --workdir DIR, or --cluster HOST:PORT',
    });
  }
  if (!hasCluster || !hasWorkdir || metadata.flags['workdir']?.setFromDefault === true) return;
  const given = ['workdir', 'cluster'].filter((name) => raw.some(({ flag }) => flag === name));
  if (given.length !== 1) {
    throw new NokvError('NOKV_INVALID', 'Cannot use a workdir and a cluster at once', {
      hint: 'Give either --workdir or --cluster; NOKV_WORKDIR and NOKV_CLUSTER count as well',
    });
  }
  flags[given[0] === 'workdir' ? 'cluster' : 'workdir'] = undefined;
}

/** A report on the process alone must not pass for one on the workdir or the cluster, too. */
function refuseSecondPlace({ raw }: Parsed): void {
  const given = ['workdir', 'cluster', 'expvar'].filter((name) =>
    raw.some(({ flag }) => flag === name),
  );
  if (given.length < 2) return;
  throw new NokvError('NOKV_INVALID', `Cannot use --${given.join(' and --')} at once`, {
    hint: 'Run the command once for each',
  });
}

/** Of commands that also look at a running process. */
function missingProcess(known: object): NokvError {
  const workdir = 'workdir' in known ? '--workdir DIR, ' : '';
  return new NokvError('NOKV_INVALID', 'Missing what to look at', {
    hint: `Give ${workdir}--cluster HOST:PORT, or --expvar with the metrics address of a process`,
  });
}

/** The other place is taken unless only a variable names it, and a flag one of these two. */
function isElsewhere({ flags, raw }: Parsed, other: string): boolean {
  if (flags[other] === undefined) return false;
  const isGiven = (name: string): boolean => raw.some(({ flag }) => flag === name);
  const isOther = isGiven(other) || !(isGiven('workdir') || isGiven('cluster'));
  for (const name of isOther ? ['workdir', 'cluster'] : [other]) flags[name] = undefined;
  return isOther;
}
