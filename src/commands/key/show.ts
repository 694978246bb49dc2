import { string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { keyRemarks, keysJson, keyTable } from '../../cli/reports/cluster-keys-text.js';
import { readKeyFile } from '../../cluster/config/key-file.js';

interface Report {
  place?: string;
  kind?: 'workdir' | 'target';
  key_ids?: readonly string[];
  file?: string;
  file_key_ids?: readonly string[];
}

export default class KeyShow extends InspectingCommand<typeof KeyShow> {
  static override summary = 'Show which key a workdir, backup target or cluster needs.';
  static override description =
    'The command prints the ids of keys, which are not secret. It needs no key, changes nothing, and works while the place is in use. ' +
    'With --file, it prints the ids of the keys in that file, so that you can find the right one. With --cluster, it ' +
    'prints the key and the data key of each node, and --file then names a leaked key and shows what that still opens. See ' +
    'docs/operations/encryption.md.';
  static override examples = [
    '<%= config.bin %> key show --of s3://backups/shop',
    '<%= config.bin %> key show --of ./data --file data.key',
    '<%= config.bin %> key show --cluster 127.0.0.1:20170 --file leaked.key',
  ];
  static readonly ownKeyFlags = '--file';
  static readonly earlierTargets = ['of'];
  static override flags = {
    of: string({
      description: 'workdir, backup directory or s3://bucket/prefix (default none)',
      env: 'NOKV_KEY_OF',
      helpValue: 'PLACE',
    }),
    file: string({
      description: 'file with keys (default none)',
      env: 'NOKV_KEY_SHOW_FILE',
      helpValue: 'FILE',
    }),
    ...backupTargetFlags,
    ...clusterFlags,
  };

  override async run(): Promise<object> {
    const { of: place, file, cluster } = this.flags;
    // NOKV_CLUSTER must not change what a script does that names only a file.
    if (cluster !== undefined && (file === undefined || this.isGiven('cluster'))) return this.#showCluster(file);
    if (place === undefined && file === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot show a key: nothing is named', {
        hint: 'Give --of PLACE, --cluster HOST:PORT or --file FILE',
      });
    }
    const report = place === undefined ? {} : await this.#showPlace(place);
    if (file === undefined) return report;
    const ids = readKeyFile(file, '--file').map(({ id }) => id);
    for (const id of ids) this.log(`${file} has key ${id}`);
    return { ...report, file, file_key_ids: ids };
  }

  async #showCluster(file: string | undefined): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { incompleteError } = await import('../../library/client/admin/ask-nodes.js');
    const fileKeyIds = file === undefined ? [] : readKeyFile(file, '--file').map(({ id }) => id);
    const keys = await ClusterAdmin.fromFlags(this.flags).keys();
    await this.sections([keyTable(keys)]);
    for (const remark of keyRemarks(keys, fileKeyIds)) await this.remark(remark);
    await this.output.flush();
    if (keys.gaps.length > 0) this.failWith(incompleteError('The list', keys.gaps));
    return { ...keysJson(keys, fileKeyIds), ...(file !== undefined && { file, file_key_ids: fileKeyIds }) };
  }

  async #showPlace(place: string): Promise<Report> {
    const { neededKeys } = await import('../../backup/backups.js');
    const options = { ...targetOptionsOf(this.flags), signal: this.signal };
    const { kind, keyIds } = await neededKeys(place, options);
    const state = keyIds.length === 0 ? 'is not encrypted' : `needs key ${keyIds.join(' or ')}`;
    this.log(`the ${kind === 'target' ? 'backup target' : kind} ${place} ${state}`);
    if (keyIds.length > 1) this.caution('its two key files differ; repeat "nokv key change"');
    return { place, kind, key_ids: keyIds };
  }
}
