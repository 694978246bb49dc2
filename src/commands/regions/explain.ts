import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { idArgument } from '../../cli/flags/id-argument.js';
import { fold, LINE_WIDTH } from '../../cli/format/fold.js';
import type { Explanation } from '../../tools/diagnose/explain-region.js';

/** The width of the label column. */
const LABEL_WIDTH = 10;

export default class RegionsExplain extends InspectingCommand<typeof RegionsExplain> {
  static override summary = 'Diagnose one region, and suggest commands to fix it.';
  static override description =
    'The command queries every node. A "trouble" affects clients now, or would after one more failure. A "note" describes work in ' +
    'progress.';
  static override examples = [
    '<%= config.bin %> regions explain 3 --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions explain 3 --json',
  ];
  static override args = {
    region: idArgument({
      description: 'id of the region, as `nokv regions` shows it',
      required: true,
    }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<Explanation> {
    const { explainLiveRegion } = await import('../../tools/diagnose/explain-live-region.js');
    const explained = await explainLiveRegion(this.flags, this.args.region);
    const { region, summary, findings } = explained;
    await this.#lines(`region ${region}`, summary);
    for (const { kind, text, run } of findings) {
      await this.#lines(kind, text);
      // A command is not wrapped, so that it can be copied.
      if (run !== '') await this.text(' '.repeat(LABEL_WIDTH) + run);
    }
    if (findings.length === 0) await this.#lines('well', 'Nothing is wrong with it.');
    return explained;
  }

  async #lines(label: string, text: string): Promise<void> {
    const lead = label.length < LABEL_WIDTH ? label.padEnd(LABEL_WIDTH) : `${label} `;
    for (const line of fold(lead + text, LINE_WIDTH, LABEL_WIDTH)) await this.text(line);
  }
}
