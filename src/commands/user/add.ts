import { boolean, string } from '@oclif/core/flags';
import {
  CatalogCommand,
  type Changed,
  generatePassword,
  newPasswordFlag,
  userArgument,
} from '../../cli/command/catalog-command.js';
import { targetFlags } from '../../cli/flags/common-flags.js';

export default class UserAdd extends CatalogCommand<typeof UserAdd> {
  static override summary = 'Add a user to a cluster or a workdir.';
  static override description =
    'A cluster needs a secret. A client certificate whose common name is the name of the user also logs in as ' +
    'that user. The users of a workdir apply to its Redis gateway, which must be stopped for a change. See docs/operations/security.md.';
  static override examples = [
    '<%= config.bin %> user add orders --role orders-rw --cluster 127.0.0.1:20170 --secret-file nokv.secret',
    '<%= config.bin %> user add prometheus --role monitor --new-password-file prometheus.password',
    '<%= config.bin %> user add alice --role admin --no-password',
  ];
  static override args = { user: userArgument };
  static override flags = {
    role: string({
      description: 'role of the user: admin, monitor or one of your own; repeatable (default none)',
      env: 'NOKV_USER_ROLES',
      helpValue: 'NAME',
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
    }),
    'new-password-file': newPasswordFlag,
    'no-password': boolean({
      description: 'let the user log in only with a client certificate',
      env: 'NOKV_NO_PASSWORD',
      exclusive: ['new-password-file'],
    }),
    ...targetFlags,
  };

  override async run(): Promise<Changed & { password: string | null }> {
    const { usersAt } = await import('../../server/access/users-at.js');
    const { addUser } = await import('../../base/auth/catalog-edits.js');
    const { readPasswordFile } = await import('../../cluster/config/secret-file.js');
    const { user: name } = this.args;
    const { role: roles = [], 'new-password-file': file, 'no-password': hasNone } = this.flags;
    const generated = file === undefined && !hasNone ? generatePassword() : undefined;
    const password = file === undefined ? generated : readPasswordFile(file, '--new-password-file');
    const change = await usersAt(this.flags).changeCatalog((catalog, env) =>
      addUser(env, catalog, { name, roles, password }),
    );
    const changed = await this.showChange(change, `user ${name} is added`);
    if (generated !== undefined) await this.text(`password  ${generated}`);
    if (change.before.users.length === 0 && this.flags.workdir === undefined) {
      this.note(
        'Now that the cluster has a user, the HTTP routes of its nodes need credentials, except for the health checks',
      );
    }
    return { ...changed, password: generated ?? null };
  }
}
