import { FilePrintingCommand, type PackagedFile } from '../../cli/io/packaged-file.js';

export default class MetricsDashboard extends FilePrintingCommand {
  static override summary = 'Print a Grafana dashboard.';
  static override description =
    'Import the file into Grafana, and select the Prometheus that scrapes your processes. The dashboard covers databases, Redis ' +
    'gateways and cluster nodes.';
  static override examples = [
    '<%= config.bin %> metrics dashboard > nokv-dashboard.json',
    '<%= config.bin %> metrics dashboard --json',
  ];

  override run(): Promise<PackagedFile> {
    return this.printFile('monitoring/nokv-dashboard.json');
  }
}
