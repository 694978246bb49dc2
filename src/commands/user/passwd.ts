import { boolean } from '@oclif/core/flags';
import {
  CatalogCommand,
  type Changed,
  generatePassword,
  newPasswordFlag,
  userArgument,
} from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class UserPasswd extends CatalogCommand<typeof UserPasswd> {
  static override summary = 'Change or rotate the password of a user.';
  static override description =
    'Without flags, the old password ends at once, and its connections are closed. To rotate without an outage, use --keep-old, give ' +
    'the clients the new password, and then use --drop-old. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user passwd orders --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user passwd orders --keep-old --new-password-file orders.password',
    '<%= config.bin %> user passwd orders --drop-old',
  ];
  static override args = { user: userArgument };
  static override flags = {
    'new-password-file': newPasswordFlag,
    'keep-old': boolean({
      description: 'keep the present password valid beside the new one',
      env: 'NOKV_KEEP_OLD',
    }),
    'drop-old': boolean({
      description: 'set no new password, and keep only the newest one valid',
      env: 'NOKV_DROP_OLD',
      exclusive: ['keep-old', 'new-password-file'],
    }),
    ...targetFlags,
  };

  override async run(): Promise<Changed & { password: string | null }> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const edits = await import('../../base/auth/catalog-edits.js');
    const { readPasswordFile } = await import('../../cluster/config/secret-file.js');
    const { user } = this.args;
    const { 'new-password-file': file, 'keep-old': keepsOld, 'drop-old': dropsOld } = this.flags;
    const admin = usersAt(this.flags);
    if (dropsOld) {
      const change = await admin.changeCatalog((catalog) => edits.dropOldPasswords(catalog, user));
      return {
        ...(await this.showChange(change, `only the newest password of ${user} is valid`)),
        password: null,
      };
    }
    const password = file === undefined ? generatePassword() : readPasswordFile(file, '--new-password-file');
    const edit = keepsOld ? edits.addPassword : edits.replacePassword;
    const change = await admin.changeCatalog((catalog, env) => edit(env, catalog, user, password));
    const line = `user ${user} has a new password${keepsOld ? '; the old one is still valid' : ''}`;
    const changed = await this.showChange(change, line);
    if (file === undefined) await this.text(`password  ${password}`);
    return { ...changed, password: file === undefined ? password : null };
  }
}
