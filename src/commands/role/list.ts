import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { targetFlags, keyFormatFlag } from '../../cli/flags/common-flags.js';
import { formatKey } from '../../cli/format/key-format.js';
import { type NamedGrant, namedGrants } from '../../tools/decoded-rows/collection-grants.js';

export default class RoleList extends InspectingCommand<typeof RoleList> {
  static override summary = 'List the roles of a cluster or a workdir, and their grants.';
  static override description = 'The built-in roles admin and monitor are not listed. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> role list --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> role list --key-format hex --json',
  ];
  static override flags = { 'key-format': keyFormatFlag(), ...targetFlags };

  override async run(): Promise<{ revision: number; roles: readonly object[] }> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const catalog = await usersAt(this.flags).catalog();
    const isText = !this.jsonEnabled();
    const format = this.flags['key-format'];
    const shown = isText && format === 'auto' ? namedGrants : (grants: readonly NamedGrant[]) => grants;
    const roles = catalog.roles
      .map(({ name, grants }) => ({
        name,
        grants: shown(grants).map(({ prefix, isWritable, name: collection }) => ({
          access: isWritable ? 'read-write' : 'read',
          prefix:
            prefix.length === 0 ? null : (collection ?? formatKey(prefix, format, isText && process.stdout.isTTY)),
        })),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    const rows = roles.flatMap(({ name, grants }) =>
      grants.length === 0
        ? [[name, '-', '-']]
        : grants.map(({ access, prefix }) => [name, access, prefix ?? '(all keys)']),
    );
    if (rows.length === 0) {
      await this.text('There are only the built-in roles. Add one with "nokv role add".');
    } else {
      await this.table(['ROLE', 'ACCESS', 'PREFIX'], rows);
    }
    return { revision: catalog.revision, roles };
  }
}
