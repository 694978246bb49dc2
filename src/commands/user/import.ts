import { string } from '@oclif/core/args';
import { formatCountOf } from '../../base/text/units.js';
import { CatalogCommand, type Changed } from '../../cli/command/catalog-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class UserImport extends CatalogCommand<typeof UserImport> {
  static override summary = 'Load exported users and roles into a cluster that has none.';
  static override description =
    'The users keep their passwords. Repeat the revocations and password changes that were made after the export. See ' +
    'docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user import users.json --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user import users.json --json',
  ];
  static override args = {
    file: string({ description: 'file that "user export" has written', required: true }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<Changed> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { importCatalog } = await import('../../base/auth/catalog-edits.js');
    const { readUsersFile } = await import('../../cluster/config/users-file.js');
    const saved = readUsersFile(this.args.file);
    const change = await ClusterAdmin.fromFlags(this.flags).changeCatalog((catalog) => importCatalog(catalog, saved));
    const [users, roles] = [saved.users.length, saved.roles.length];
    const line = `imported ${formatCountOf(users, 'user')} and ${formatCountOf(roles, 'role')}`;
    return this.showChange(change, line);
  }
}
