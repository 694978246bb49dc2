import { DigestCommand } from '../../cli/command/digest-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { digestTimeFlag } from '../../cli/flags/time-flag.js';

export default class RegionsVerify extends DigestCommand<typeof RegionsVerify> {
  static override summary = 'Check that all replicas of each region hold the same rows.';
  static override description =
    'Each replica computes a digest of its own rows at the same snapshot while clients keep working. No rows cross the network. ' +
    'The digest is the one that `nokv migrate verify` prints for a workdir.\n\n' +
    'Exits with status 1 if replicas differ, and names the replica that disagrees with the majority and the first key range that ' +
    'differs. Exits with status 4 if a replica does not answer.\n\n' +
    'A cluster keeps old versions for ten minutes, so it refuses an --as-of before -10m. ' +
    'A check that runs longer continues at newer ' +
    'snapshots: it still compares all replicas, but prints no overall digest.';
  static override examples = [
    '<%= config.bin %> regions verify --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions verify --cluster 127.0.0.1:20170 --as-of=-5m --json',
  ];
  static override flags = { 'as-of': digestTimeFlag, ...clusterFlags };

  override run(): Promise<object> {
    return this.digest(this.flags);
  }
}
