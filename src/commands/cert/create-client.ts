import { string } from '@oclif/core/args';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { signingFlags } from '../../cli/flags/cert-flags.js';
import { certificateLines } from '../../cli/reports/certificate-text.js';
import type { WrittenCertificate } from '../../cluster/config/certificates.js';

export default class CertCreateClient extends InspectingCommand<typeof CertCreateClient> {
  static override summary = 'Create the certificate of an application or an operator.';
  static override description =
    'The command writes client-USER.pem and client-USER.key. The common name of the certificate is the user name. A server cannot use ' +
    'the certificate. See docs/operations/certificates.md.';
  static override examples = [
    '<%= config.bin %> cert create-client root',
    '<%= config.bin %> cert create-client shop --days 90 --overwrite',
  ];
  static override args = { user: string({ description: 'name of the user', required: true }) };
  static override flags = signingFlags;

  override async run(): Promise<WrittenCertificate> {
    const { writeClientCertificate } = await import('../../cluster/config/certificates.js');
    const written = await writeClientCertificate(this.flags, this.args.user);
    for (const line of certificateLines(written)) await this.text(line);
    return written;
  }
}
