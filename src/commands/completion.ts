import { string } from '@oclif/core/args';
import { BaseCommand } from '../cli/command/base-command.js';
import { COMPLETION_SCRIPTS } from '../cli/completion/scripts.js';

type Shell = keyof typeof COMPLETION_SCRIPTS;

export default class Completion extends BaseCommand<typeof Completion> {
  static override summary = 'Print the script for Tab completion in bash, zsh or fish.';
  static override description =
    'Tab then completes commands, flags, their values and paths. Put the first example into ~/.bashrc, or the second into ' +
    '~/.zshrc after compinit, or run the third once. nokv must be in your PATH.';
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
