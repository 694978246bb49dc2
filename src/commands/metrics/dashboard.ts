import { FilePrintingCommand, type PackagedFile } from '../../cli/io/packaged-file.js';

export default class MetricsDashboard extends FilePrintingCommand {
  static override summary = 'Print a dashboard for Grafana.';
  static override description = `Import it in Grafana, and choose the Prometheus that scrapes your processes.
It has databases, Redis gateways and nodes of clusters.`;
  static override examples = [
    '<%= config.bin %> metrics dashboard > nokv-dashboard.json',
    '<%= config.bin %> metrics dashboard --json',
  ];

  override run(): Promise<PackagedFile> {
    return this.printFile('monitoring/nokv-dashboard.json');
  }
}
