import { integer } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { startBrowser } from '../cli/data-browser/start.js';
import { optionsFlag, targetFlags } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';

export default class Ui extends BaseCommand<typeof Ui> {
  static override summary = 'See, find and fix rows in a web browser.';
  static override description =
    'The command prints a link, and opens it if it runs in the terminal of a desktop. The page works offline. It is served on ' +
    '127.0.0.1 only, and needs the random token in the link. A workdir is read without a lock, so it may be in use. The page also ' +
    'draws its levels and replays their history, even if the database is too corrupt to open. On a cluster, the ' +
    'page has the permissions of the user. See docs/guides/data-browser.md.';
  static override examples = [
    '<%= config.bin %> ui --workdir ./data',
    '<%= config.bin %> ui --workdir ./data --write',
    '<%= config.bin %> ui --cluster 127.0.0.1:20170 --port 4820 --no-open',
  ];
  static override flags = {
    ...targetFlags,
    write: toggle({ description: 'allow editing, adding and deleting rows', env: 'NOKV_UI_WRITE' }),
    port: integer({
      description: 'port on 127.0.0.1 (default: any free port)',
      env: 'NOKV_UI_PORT',
      helpValue: 'PORT',
      min: 0,
      max: 65_535,
    }),
    'no-open': toggle({ description: 'only print the link', env: 'NOKV_UI_NO_OPEN' }),
    options: optionsFlag,
  };

  override async run(): Promise<void> {
    const { flags } = this;
    if (flags.cluster !== undefined && this.isGiven('options')) {
      throw new NokvError('NOKV_INVALID', 'Cannot open a cluster with options of a workdir', {
        hint: 'Leave out --options, or give --workdir instead of --cluster',
      });
    }
    const browser = await this.connecting(startBrowser({ ...flags, port: flags.port ?? 0 }));
    const { link, port, target } = browser;
    const edits = flags.write ? (target.refusal()?.message ?? 'on') : 'off; --write allows them';
    const lines = [`Open ${link}`, `${target.kind}  ${target.name}`, `edits    ${edits}`];
    if (target.startProblem !== undefined) lines.push('rows     unreadable; the page shows the cause and the tree');
    if (!flags['no-open'] && !this.jsonEnabled() && process.stdout.isTTY) browser.launch();
    this.reloadTlsOnHangup();
    const served = { failed: new Promise<never>(() => undefined), stop: () => browser.stop() };
    await this.serveUntilSignal(served, { link, port, write: flags.write }, lines);
  }
}
