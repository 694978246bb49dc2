import { workdirFlag } from '../../cli/flags/common-flags.js';
import { digestTimeFlag } from '../../cli/flags/time-flag.js';
import { DigestCommand } from '../regions/verify.js';

export default class MigrateVerify extends DigestCommand<typeof MigrateVerify> {
  static override summary = 'Print a digest of all live rows of a workdir.';
  static override description =
    'Use it to compare a database before and after a migration, a copy with its original, or the nodes of a stopped cluster. ' +
    'The workdir is opened read-only, so it may be in use or left by a crash. For a running cluster, use `nokv regions verify`.\n\n' +
    'Two digests are equal if the live rows have the same column families, keys, values, versions and expiry times. File layout, ' +
    "deletes, older versions and system rows do not count, except the value of Redis' empty key. Export and import assign new " +
    'versions and so change the digest.\n\n' +
    'Rows expire while you compare, so give every call the same --as-of, later than the last call. With a time in the past, rows ' +
    'that have expired since then may be gone already.';
  static override examples = [
    '<%= config.bin %> migrate verify --as-of 2h --workdir ./data',
    '<%= config.bin %> migrate verify --as-of 1798135200000 --workdir ./copy',
  ];
  static override flags = { workdir: workdirFlag, 'as-of': digestTimeFlag };

  override run(): Promise<object> {
    return this.digestWorkdir(this.flags.workdir, this.flags['as-of']);
  }
}
