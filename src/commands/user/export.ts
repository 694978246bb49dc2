import { string } from '@oclif/core/args';
import { NokvError } from '../../base/errors.js';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class UserExport extends InspectingCommand<typeof UserExport> {
  static override summary = 'Save the users and roles of a cluster to a file.';
  static override description =
    'A backup has the users and roles only if it was taken with the role admin or the secret. Otherwise export them after each change. ' +
    'The file holds the salted password hashes, and only its owner can read it. An existing file is replaced. ' +
    'See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user export users.json --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user export users.json --json',
  ];
  static override args = { file: string({ description: 'file to write', required: true }) };
  static override flags = clusterFlags;

  override async run(): Promise<{ revision: number; users: number; roles: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { writeUsersFile } = await import('../../cluster/config/users-file.js');
    const { file } = this.args;
    const catalog = await ClusterAdmin.fromFlags(this.flags).catalog();
    const [users, roles] = [catalog.users.length, catalog.roles.length];
    // A scheduled export from a new cluster would otherwise replace the only copy of the lost cluster's users.
    if (users === 0) {
      throw new NokvError('NOKV_NOT_FOUND', 'Cannot export the users: the cluster has none', {
        hint: 'Create them with "nokv user add" or "nokv user import"',
      });
    }
    writeUsersFile(file, catalog);
    await this.text(`exported ${formatCountOf(users, 'user')} and ${formatCountOf(roles, 'role')} to ${file}`);
    return { revision: catalog.revision, users, roles };
  }
}
