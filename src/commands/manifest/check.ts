import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { verdictOf } from '../../cli/reports/findings-text.js';
import { checkManifest } from '../../tools/diagnose/inspect/workdir.js';

export default class ManifestCheck extends InspectingCommand<typeof ManifestCheck> {
  static override summary = 'Check the manifest and the files that it references.';
  static override description =
    'The command verifies every record of the manifest, and the length and identity of every referenced file. `nokv check` also ' +
    'verifies their contents. Exits with status 6 if it finds corruption.';
  static override examples = [
    '<%= config.bin %> manifest check --workdir ./data',
    '<%= config.bin %> manifest check --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag };

  override async run(): Promise<ReturnType<typeof checkManifest>> {
    const report = checkManifest(this.flags.workdir);
    await this.text(
      `${verdictOf(report.is_sound, report.findings)}  ${formatCountOf(report.edits, 'edit')}, ${formatBytes(report.bytes)}, ` +
        `${formatCountOf(report.files_named, 'file')} named`,
    );
    await this.showFindings(report.findings);
    return report;
  }
}
