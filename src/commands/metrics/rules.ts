import { FilePrintingCommand, type PackagedFile } from '../../cli/io/packaged-file.js';

export default class MetricsRules extends FilePrintingCommand {
  static override summary = 'Print alert rules for Prometheus.';
  static override description = `Of writers that wait, a full disk, failed syncs, late compactions, lost leaders and replicas.
Prometheus takes the file as it is, among its rule_files. It scrapes the metrics addresses of your processes.`;
  static override examples = [
    '<%= config.bin %> metrics rules > nokv-rules.yml',
    '<%= config.bin %> metrics rules --json',
  ];

  override run(): Promise<PackagedFile> {
    return this.printFile('monitoring/nokv-rules.yml');
  }
}
