import { CatalogCommand, type Changed, roleArgument } from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class RoleAdd extends CatalogCommand<typeof RoleAdd> {
  static override summary = 'Add a role to a cluster or a workdir.';
  static override description =
    'A new role has no access; give it some with "role grant". See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> role add orders-rw --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> role add orders-rw --json',
  ];
  static override args = { role: roleArgument };
  static override flags = targetFlags;

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { addRole } = await import('../../base/auth/catalog-edits.js');
    const { role } = this.args;
    const change = await usersAt(this.flags).changeCatalog((catalog) => addRole(catalog, role));
    return this.showChange(change, `role ${role} is added`);
  }
}
