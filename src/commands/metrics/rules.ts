import { FilePrintingCommand, type PackagedFile } from '../../cli/io/packaged-file.js';

export default class MetricsRules extends FilePrintingCommand {
  static override summary = 'Print Prometheus alert rules.';
  static override description =
    'The rules cover write stalls, full disks, failed syncs, compaction backlog, and lost leaders and replicas. Add the file to ' +
    'rule_files, and let Prometheus scrape the metrics addresses of your processes.';
  static override examples = [
    '<%= config.bin %> metrics rules > nokv-rules.yml',
    '<%= config.bin %> metrics rules --json',
  ];

  override run(): Promise<PackagedFile> {
    return this.printFile('monitoring/nokv-rules.yml');
  }
}
