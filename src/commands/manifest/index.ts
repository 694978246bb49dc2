import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { lacksManifest } from '../../cli/reports/findings-text.js';
import { manifestSections } from '../../cli/reports/manifest-text.js';
import { manifestName, valueLogName, walName } from '../../engine/files/file-names.js';
import { readManifestAndLevels } from '../../tools/diagnose/inspect/level-spans.js';

type Report = ReturnType<typeof readManifestAndLevels>['report'];

export default class Manifest extends InspectingCommand<typeof Manifest> {
  static override summary = 'Print the state that the manifest records.';
  static override description =
    'The state is the result of all edits: the disk format, the levels, the write-ahead logs and the value log. ' +
    'A bar for each level shows which keys its tables cover. The command only reads, so the workdir may be in use.';
  static override examples = [
    '<%= config.bin %> manifest --workdir ./data',
    '<%= config.bin %> manifest --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag };

  override async run(): Promise<Report> {
    const { report, spans } = readManifestAndLevels(this.flags.workdir);
    if (!lacksManifest(report.findings)) {
      await this.sections(manifestSections(report, spans, { manifestName, valueLogName, walName }));
    }
    await this.showFindings(report.findings);
    return report;
  }
}
