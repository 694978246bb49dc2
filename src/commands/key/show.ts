import { string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { readKeyFile } from '../../cluster/config/key-file.js';

interface Report {
  place?: string;
  kind?: 'workdir' | 'target';
  key_ids?: readonly string[];
  file?: string;
  file_key_ids?: readonly string[];
}

export default class KeyShow extends BaseCommand<typeof KeyShow> {
  static override summary = 'Show which key a workdir or backup target needs.';
  static override description =
    'The command prints the ids of keys, which are not secret. It needs no key, changes nothing, and works while the place is in use. ' +
    'With --file, it prints the ids of the keys in that file, so that you can find the right one.';
  static override examples = [
    '<%= config.bin %> key show --of s3://backups/shop',
    '<%= config.bin %> key show --of ./data --file data.key',
  ];
  static readonly ownKeyFlags = '--file';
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
  };

  override async run(): Promise<Report> {
    const { of: place, file } = this.flags;
    if (place === undefined && file === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot show a key: nothing is named', {
        hint: 'Give --of PLACE, --file FILE, or both',
      });
    }
    const report = place === undefined ? {} : await this.#showPlace(place);
    if (file === undefined) return report;
    const ids = readKeyFile(file, '--file').map(({ id }) => id);
    for (const id of ids) this.log(`${file} has key ${id}`);
    return { ...report, file, file_key_ids: ids };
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
