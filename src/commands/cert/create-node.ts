import { string as argument } from '@oclif/core/args';
import { string } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { signingFlags } from '../../cli/flags/cert-flags.js';
import { certificateLines } from '../../cli/reports/certificate-text.js';
import type { WrittenCertificate } from '../../cluster/config/certificates.js';

export default class CertCreateNode extends InspectingCommand<typeof CertCreateNode> {
  static override summary = 'Create the certificate of a store or PD member.';
  static override description =
    'The command writes node-NAME.pem and node-NAME.key. The certificate is valid for the given hosts and for loopback, and all nodes ' +
    'of one machine can share it. To renew it, add --overwrite, copy both files to the machine, and send SIGHUP to its nodes. See ' +
    'docs/operations/certificates.md.';
  static override examples = [
    '<%= config.bin %> cert create-node 10.0.0.1',
    '<%= config.bin %> cert create-node db1.example.com 10.0.0.1 --name db1 --overwrite',
  ];
  static override args = {
    hosts: argument({
      description: 'DNS names and IP addresses by which nodes and clients reach the node',
      required: true,
      multiple: true,
    }),
  };
  static override flags = {
    ...signingFlags,
    name: string({
      description: 'name of the node in the certificate and its files (default: the first host)',
      env: 'NOKV_CERT_NAME',
    }),
  };

  override async run(): Promise<WrittenCertificate> {
    const { writeNodeCertificate } = await import('../../cluster/config/certificates.js');
    const written = await writeNodeCertificate(this.flags, this.args.hosts, this.flags.name);
    for (const line of certificateLines(written)) await this.text(line);
    return written;
  }
}
