import { option } from '@oclif/core/flags';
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

export default class RoleGrant extends CatalogCommand<typeof RoleGrant> {
  static override summary = 'Give a role access to a collection, or to the keys with a prefix.';
  static override description =
    'The grant applies to all column families, and replaces an earlier grant of the same prefix. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> role grant orders-rw orders/ --access read-write --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> role grant shop --collection orders --access read-write',
    '<%= config.bin %> role grant backup --all-keys --access read',
  ];
  static override args = { role: roleArgument, prefix: prefixArgument };
  static override flags = {
    access: option({
      description: 'what the role may do with the keys',
      env: 'NOKV_ACCESS',
      options: ['read', 'read-write'] as const,
      default: 'read' as const,
    })(),
    ...prefixFlags,
    ...targetFlags,
  };

  override async run(): Promise<Changed> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { grantPrefix } = await import('../../base/auth/catalog-edits.js');
    const [{ role }, { access }] = [this.args, this.flags];
    const { prefix, more, text } = grantedKeysOf(namedKeysOf(this.args.prefix, this.flags));
    const grant = { prefix, isWritable: access === 'read-write' };
    const change = await usersAt(this.flags).changeCatalog((catalog) => grantPrefix(catalog, role, grant, ...more));
    return this.showChange(change, `role ${role} has ${access} access to ${text}`);
  }
}
