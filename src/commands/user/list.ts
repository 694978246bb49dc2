import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';
import { right } from '../../cli/format/table.js';

export default class UserList extends InspectingCommand<typeof UserList> {
  static override summary = 'List the users of a cluster or a workdir.';
  static override description =
    'A user has two passwords during a rotation, and none if it logs in with a client certificate. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user list --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user list --json',
  ];
  static override flags = targetFlags;

  override async run(): Promise<{ revision: number; users: readonly object[] }> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { isDisabled } = await import('../../base/auth/catalog.js');
    const catalog = await usersAt(this.flags).catalog();
    const users = catalog.users
      .map((user) => {
        const { name, roles, passwords } = user;
        return { name, passwords: passwords.length, roles, is_off: isDisabled(user) };
      })
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    if (users.length === 0) {
      await this.text('There are no users. Add one with "nokv user add".');
      return { revision: catalog.revision, users };
    }
    await this.table(
      ['USER', right('PASSWORDS'), 'ROLES'],
      users.map(({ name, passwords, roles, is_off: isOff }) => [
        isOff ? `${name} (off)` : name,
        passwords,
        roles.join(', ') || '-',
      ]),
    );
    return { revision: catalog.revision, users };
  }
}
