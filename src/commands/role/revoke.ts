import {
  CatalogCommand,
  type Changed,
  namedKeysOf,
  prefixArgument,
  prefixFlags,
  roleArgument,
} from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';
import { grantedKeysOf } from '../../tools/decoded-rows/collection-grants.js';

export default class RoleRevoke extends CatalogCommand<typeof RoleRevoke> {
  static override summary = 'Remove the grant of a collection or a prefix from a role.';
  static override description =
    'The collection or prefix must be exactly that of a grant. The change also applies to open connections. ' +
    'See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> role revoke orders-rw orders/ --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> role revoke shop --collection orders',
    '<%= config.bin %> role revoke backup --all-keys',
  ];
  static override args = { role: roleArgument, prefix: prefixArgument };
  static override flags = { ...prefixFlags, ...targetFlags };

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { revokePrefix } = await import('../../base/auth/catalog-edits.js');
    const { role } = this.args;
    const { prefix, more, text } = grantedKeysOf(namedKeysOf(this.args.prefix, this.flags));
    const change = await usersAt(this.flags).changeCatalog((catalog) => revokePrefix(catalog, role, prefix, ...more));
    return this.showChange(change, `role ${role} no longer has a grant of ${text}`);
  }
}
