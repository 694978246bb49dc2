import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { certDirFlag, daysFlag } from '../../cli/flags/cert-flags.js';
import { certificateLines } from '../../cli/reports/certificate-text.js';
import type { WrittenCertificate } from '../../cluster/config/certificates.js';

export default class CertCreateCa extends InspectingCommand<typeof CertCreateCa> {
  static override summary = 'Create the certificate authority of a cluster.';
  static override description =
    'The command writes ca.pem and ca.key, and never overwrites them. Every node and client needs ca.pem. Keep ca.key off the nodes, ' +
    'because it can sign a certificate for any node or user. See docs/operations/certificates.md.';
  static override examples = [
    '<%= config.bin %> cert create-ca',
    '<%= config.bin %> cert create-ca --dir ./certs-2 --days 1825',
  ];
  static override flags = { dir: certDirFlag, days: daysFlag('NOKV_CA_DAYS', 3650) };

  override async run(): Promise<WrittenCertificate> {
    const { writeCa } = await import('../../cluster/config/certificates.js');
    const written = await writeCa(this.flags);
    for (const line of certificateLines(written)) await this.text(line);
    return written;
  }
}
