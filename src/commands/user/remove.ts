import { CatalogCommand, type Changed, userArgument } from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class UserRemove extends CatalogCommand<typeof UserRemove> {
  static override summary = 'Remove a user, and close its connections.';
  static override description = 'See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user remove orders --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user remove orders --json',
  ];
  static override args = { user: userArgument };
  static override flags = targetFlags;

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { removeUser } = await import('../../base/auth/catalog-edits.js');
    const { user } = this.args;
    const change = await usersAt(this.flags).changeCatalog((catalog) => removeUser(catalog, user));
    if (change.after.users.length === 0 && this.flags.workdir === undefined) {
      this.caution('the cluster has no users any more, so its metrics need no credentials');
    }
    return this.showChange(change, `user ${user} is removed`);
  }
}
