import { CatalogCommand, type Changed, roleArgument } from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class RoleRemove extends CatalogCommand<typeof RoleRemove> {
  static override summary = 'Remove a role, and take it from all users.';
  static override description = 'See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> role remove orders-rw --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> role remove orders-rw --json',
  ];
  static override args = { role: roleArgument };
  static override flags = targetFlags;

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { removeRole } = await import('../../base/auth/catalog-edits.js');
    const { role } = this.args;
    const change = await usersAt(this.flags).changeCatalog((catalog) => removeRole(catalog, role));
    return this.showChange(change, `role ${role} is removed`);
  }
}
