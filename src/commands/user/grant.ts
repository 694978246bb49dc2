import { CatalogCommand, type Changed, roleArgument, userArgument } from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class UserGrant extends CatalogCommand<typeof UserGrant> {
  static override summary = 'Give a role to a user.';
  static override description =
    'The role admin may do everything except act as a node. The role monitor may read metrics and the state of the cluster. ' +
    'See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user grant orders orders-rw --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user grant alice monitor --json',
  ];
  static override args = { user: userArgument, role: roleArgument };
  static override flags = targetFlags;

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { grantRole } = await import('../../base/auth/catalog-edits.js');
    const { user, role } = this.args;
    const change = await usersAt(this.flags).changeCatalog((catalog) => grantRole(catalog, user, role));
    return this.showChange(change, `user ${user} has the role ${role}`);
  }
}
