/**
 * Decides whether a command works on a workdir, a cluster or a third kind of target. A flag overrides the variable of
 * another target. Giving both --workdir and --cluster is an error, and so is setting both of their variables, unless a
 * rule prefers one.
 */

import { NokvError } from '../../base/errors.js';

/** The part of oclif's parse result that this module and variables.ts use. */
export interface Parsed {
  readonly flags: Record<string, unknown>;
  /** The tokens of the command line. Values from variables have no token. */
  readonly raw: readonly { readonly type: string; readonly flag?: string }[];
  readonly metadata: {
    readonly flags: Readonly<Record<string, { readonly setFromDefault?: boolean } | undefined>>;
  };
}

/** Static properties by which a command departs from the rule "either --workdir or --cluster". */
export interface TargetRules {
  /** The name of a flag that selects a third kind of target, such as `expvar`. */
  readonly otherTarget?: string;
  /** True if --workdir and --cluster may be given together. */
  readonly combinesTargets?: boolean;
  /**
   * True if NOKV_WORKDIR overrides NOKV_CLUSTER. A command that was released without --cluster needs this, or scripts
   * would break.
   */
  readonly prefersWorkdir?: boolean;
  /** True if NOKV_CLUSTER overrides NOKV_WORKDIR, for a command that was released without --workdir. */
  readonly prefersCluster?: boolean;
  /** For a command without --workdir: the hint that tells the user of an embedded database what to do instead. */
  readonly workdirAlternative?: string;
  /**
   * The target flags that a command had before it gained --cluster. NOKV_CLUSTER applies only if neither a flag nor a
   * variable sets one of them, so that no script changes its target. The command itself chooses among them, and reports
   * a missing target.
   */
  readonly earlierTargets?: readonly string[];
}

/**
 * Clears all target flags in `parsed` except the selected one. `known` holds the command's flag definitions.
 * @throws NokvError NOKV_INVALID if there is no target or more than one
 */
export function selectTarget(parsed: Parsed, known: object, rules: TargetRules): void {
  const { otherTarget: other = '', combinesTargets = false, workdirAlternative } = rules;
  if (combinesTargets) return;
  if (rules.earlierTargets !== undefined) return selectClusterLast(parsed, rules.earlierTargets);
  const { flags, raw, metadata } = parsed;
  if (other !== '') rejectSecondTarget(parsed, ['workdir', 'cluster', other]);
  if (!('cluster' in known) || selectOtherTarget(parsed, other)) return;
  const [hasWorkdir, hasCluster] = [flags['workdir'] !== undefined, flags['cluster'] !== undefined];
  if (!hasCluster && workdirAlternative !== undefined && (process.env['NOKV_WORKDIR'] ?? '') !== '') {
    throw workdirRefusal(workdirAlternative);
  }
  if (!hasWorkdir && !hasCluster && other === 'expvar') throw missingTargetError(known);
  if (!hasCluster && other === 'to') {
    throw new NokvError('NOKV_INVALID', 'Missing required flag to', {
      hint: 'Give --to NEWDIR, or --cluster HOST:PORT',
    });
  }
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
  if (given.length === 0 && rules.prefersWorkdir === true) given.push('workdir');
  if (given.length === 0 && rules.prefersCluster === true) given.push('cluster');
  if (given.length !== 1) {
    throw new NokvError('NOKV_INVALID', 'Cannot use a workdir and a cluster at once', {
      hint: 'Give either --workdir or --cluster; NOKV_WORKDIR and NOKV_CLUSTER count as well',
    });
  }
  flags[given[0] === 'cluster' ? 'workdir' : 'cluster'] = undefined;
}

/** Returns the error for a user who has named a workdir to a command that cannot work on one. */
export function workdirRefusal(alternative: string): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot run this command on a workdir', {
    hint: alternative,
  });
}

/** Clears `cluster` if it comes from its variable and one of the `earlier` targets is set. */
function selectClusterLast(parsed: Parsed, earlier: readonly string[]): void {
  const { flags, raw, metadata } = parsed;
  const isSet = (name: string): boolean => flags[name] !== undefined && metadata.flags[name]?.setFromDefault !== true;
  if (raw.some(({ flag }) => flag === 'cluster')) rejectSecondTarget(parsed, [...earlier, 'cluster']);
  else if (earlier.some(isSet)) flags['cluster'] = undefined;
}

/**
 * Rejects two target flags. Otherwise a report on the process alone could be mistaken for one that also covers the
 * other target.
 */
function rejectSecondTarget({ raw }: Parsed, targets: readonly string[]): void {
  const given = targets.filter((name) => raw.some(({ flag }) => flag === name));
  if (given.length < 2) return;
  throw new NokvError('NOKV_INVALID', `Cannot use --${given.join(' and --')} at once`, {
    hint: 'Run the command once for each',
  });
}

/** The error for a missing target, for commands that also accept --expvar. */
function missingTargetError(known: object): NokvError {
  const workdir = 'workdir' in known ? '--workdir DIR, ' : '';
  return new NokvError('NOKV_INVALID', 'Missing a target', {
    hint: `Give ${workdir}--cluster HOST:PORT, or --expvar with the metrics address of a process`,
  });
}

/**
 * Selects the `other` target if it is set, and returns true if it did. An explicit --workdir or --cluster overrides an
 * `other` target that comes only from a variable.
 */
function selectOtherTarget({ flags, raw }: Parsed, other: string): boolean {
  if (flags[other] === undefined) return false;
  const isGiven = (name: string): boolean => raw.some(({ flag }) => flag === name);
  const isOther = isGiven(other) || !(isGiven('workdir') || isGiven('cluster'));
  for (const name of isOther ? ['workdir', 'cluster'] : [other]) flags[name] = undefined;
  return isOther;
}
