import type { Command } from '@oclif/core/command';
import { NokvError } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatBytes, formatCount } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { digestTimeFlag } from '../../cli/flags/time-flag.js';
import { formatKey } from '../../cli/format/key-format.js';
import { right } from '../../cli/format/table.js';
import { openDb } from '../../engine/db.js';
import { FAMILIES, type FamilyTotals, sumOfFamilies } from '../../engine/digest/family-totals.js';
import { digestText } from '../../engine/digest/row-digest.js';
import { familyName } from '../../engine/key.js';
import { createNodeEnv } from '../../index.js';
import type { ClusterDigest, NodeDigest } from '../../library/client/admin/digest-regions.js';
import type { ClusterFlags } from '../../library/client/connect-to.js';
import { digestDatabase } from '../../tools/migrate/digest-database.js';

/**
 * The base of `regions verify` and `migrate verify`. Both print a digest of all live rows, and the former compares
 * replicas.
 */
export abstract class DigestCommand<T extends typeof Command> extends InspectingCommand<T> {
  /** Prints the digest of a workdir. Returns the result for --json. */
  protected async digestWorkdir(workdir: string, givenAsOf: number | undefined): Promise<object> {
    const nowMs = Date.now();
    const asOf = givenAsOf ?? nowMs;
    if (asOf < nowMs) {
      this.note('--as-of is in the past: rows that have expired since then may be gone already');
    }
    const db = await openDb(createNodeEnv(), workdir, { readOnly: true });
    try {
      const families = await this.withProgress({ label: 'Reading' }, (update) =>
        digestDatabase(db, asOf, (bytes) => {
          update(bytes);
          return this.checkInterrupt();
        }),
      );
      return await this.#show(families, asOf);
    } finally {
      await db.close();
    }
  }

  /** Prints the digest of a cluster, and compares its replicas. Returns the result for --json. */
  protected async digestCluster(flags: ClusterFlags, asOf: number | undefined): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const found = await this.withProgress({ label: 'Reading' }, (onProgress) =>
      ClusterAdmin.fromFlags(flags).digest({ asOf, signal: this.signal, onProgress }),
    );
    if (!found.isOneSnapshot) {
      this.note(
        'The check took longer than old versions are kept. Each range was compared at one snapshot, but there is no overall digest',
      );
    }
    const shown = await this.#show(found.isOneSnapshot ? found.families : undefined, found.asOf);
    await this.#showReplicas(found);
    return { ...shown, replicas: found.replicas.map((one) => jsonOf(one, found.isOneSnapshot)) };
  }

  async #show(families: FamilyTotals | undefined, asOf: number): Promise<object> {
    const total = families && sumOfFamilies(families);
    await this.text(`digest       ${total === undefined ? '-' : digestText(total)}`);
    await this.text(`as of        ${formatTime(asOf)}`);
    if (families === undefined || total === undefined) return { digest: null, as_of: asOf };
    await this.text(`max version  ${total.maxVersion}`);
    await this.text('');
    await this.table(
      ['FAMILY', right('ROWS'), right('SIZE')],
      [...FAMILIES.map((name) => [name, families[name]] as const), ['all', total] as const].map(
        ([name, { rows, bytes }]) => [name, formatCount(rows), formatBytes(bytes)],
      ),
    );
    const counts = FAMILIES.map((name) => {
      const { rows, bytes } = families[name];
      return [name, { rows, bytes }] as const;
    });
    return {
      digest: digestText(total),
      as_of: asOf,
      rows: total.rows,
      bytes: total.bytes,
      max_version: total.maxVersion,
      families: Object.fromEntries(counts),
    };
  }

  async #showReplicas({ replicas, isOneSnapshot }: ClusterDigest): Promise<void> {
    await this.text('');
    await this.table(
      ['REGION', 'NODE', 'DIGEST', 'STATE'],
      replicas.map((one) => {
        return [one.region, one.node, digestOf(one, isOneSnapshot) ?? '-', this.#stateOf(one)];
      }),
    );
    const different = replicas.filter(({ difference }) => difference !== undefined);
    const unknown = replicas.filter(({ problem }) => problem !== '');
    const namesOf = (some: readonly NodeDigest[]): string => [...new Set(some.map(({ node }) => node))].join(', ');
    if (different.length > 0) {
      this.failWith(new NokvError('NOKV_DIFFERENT', `Replicas differ: ${namesOf(different)}`));
    } else if (unknown.length > 0) {
      const message = `Cannot compare all replicas: ${namesOf(unknown)}`;
      this.failWith(new NokvError('NOKV_UNHEALTHY', message));
    }
  }

  #stateOf({ difference, problem }: NodeDigest): string {
    if (difference === undefined) return problem === '' ? 'same' : problem;
    const { family, start, end } = difference;
    const isTerminal = process.stdout.isTTY;
    const from = start === undefined ? '' : ` from ${formatKey(start, 'auto', isTerminal)}`;
    const to = end === undefined ? '' : ` to before ${formatKey(end, 'auto', isTerminal)}`;
    return `DIFFERS in ${familyName(family)}${from}${to}`;
  }
}

export default class RegionsVerify extends DigestCommand<typeof RegionsVerify> {
  static override summary = 'Check that all replicas of each region hold the same rows.';
  static override description =
    'Each replica computes a digest of its own rows at the same snapshot while clients keep working. No rows cross the network. ' +
    'The digest is the one that `nokv migrate verify` prints for a workdir. A region that splits, merges or moves during the check is ' +
    'compared again.\n\n' +
    'Exits with status 1 if replicas differ, and names the replica that disagrees with the majority and the first key range that ' +
    'differs. Exits with status 4 if a replica does not answer, and with status 7 if some keys have no leader.\n\n' +
    'A cluster refuses an --as-of before its history window, which is ten minutes by default. ' +
    'A check that runs longer continues at newer ' +
    'snapshots: it still compares all replicas, but prints no overall digest.';
  static override examples = [
    '<%= config.bin %> regions verify --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions verify --cluster 127.0.0.1:20170 --as-of=-5m --json',
  ];
  static override flags = { 'as-of': digestTimeFlag, ...clusterFlags };

  override run(): Promise<object> {
    return this.digestCluster(this.flags, this.flags['as-of']);
  }
}

/** Returns undefined if the replica's digest is incomplete, or was computed from more than one snapshot. */
function digestOf({ families, problem }: NodeDigest, isOneSnapshot: boolean): string | undefined {
  return problem === '' && isOneSnapshot ? digestText(sumOfFamilies(families)) : undefined;
}

function jsonOf(replica: NodeDigest, isOneSnapshot: boolean): object {
  const { region, node, storeId, difference, problem } = replica;
  return {
    region,
    node,
    store_id: storeId,
    digest: digestOf(replica, isOneSnapshot) ?? null,
    difference: difference === undefined ? null : spanOf(difference),
    problem,
  };
}

/** Converts a key range to JSON. `from` is inclusive, `to` is exclusive, and null means unbounded. */
function spanOf({ family, start, end }: RowRange): object {
  return { family: familyName(family), from: start ?? null, to: end ?? null };
}
