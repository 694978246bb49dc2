import { CatalogCommand, type Changed, roleArgument, userArgument } from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class UserRevoke extends CatalogCommand<typeof UserRevoke> {
  static override summary = 'Take a role from a user.';
  static override description = 'The change also applies to open connections. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user revoke orders orders-rw --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user revoke alice admin --json',
  ];
  static override args = { user: userArgument, role: roleArgument };
  static override flags = targetFlags;

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { revokeRole } = await import('../../base/auth/catalog-edits.js');
    const { user, role } = this.args;
    const change = await usersAt(this.flags).changeCatalog((catalog) => revokeRole(catalog, user, role));
    return this.showChange(change, `user ${user} no longer has the role ${role}`);
  }
}
