import { string } from '@oclif/core/args';
import { BaseCommand } from '../cli/command/base-command.js';
import { COMPLETION_SCRIPTS } from '../cli/completion/scripts.js';

type Shell = keyof typeof COMPLETION_SCRIPTS;

export default class Completion extends BaseCommand<typeof Completion> {
  static override summary = 'Print a Tab completion script for bash, zsh or fish.';
  static override description =
    'The script completes commands, flags, flag values and paths. Put the first example in ~/.bashrc, put the second in ~/.zshrc ' +
    'after compinit, or run the third once. For zsh you can also save the script as _nokv in a directory of $fpath. The script ' +
    'queries the nokv in your PATH, so it stays current after an upgrade. It never opens a database.';
  static override examples = [
    'eval "$(<%= config.bin %> completion bash)"',
    'eval "$(<%= config.bin %> completion zsh)"',
    '<%= config.bin %> completion fish > ~/.config/fish/completions/nokv.fish',
  ];
  static override args = {
    shell: string({
      description: 'your shell',
      options: Object.keys(COMPLETION_SCRIPTS),
      required: true,
    }),
  };

  override async run(): Promise<{ shell: Shell; script: string }> {
    const shell = this.args.shell as Shell;
    const script = COMPLETION_SCRIPTS[shell];
    if (!this.jsonEnabled()) await this.output.write(script);
    return { shell, script };
  }
}
