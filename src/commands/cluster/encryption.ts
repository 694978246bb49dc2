import { string } from '@oclif/core/args';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { type EncryptionRule, encryptionRuleOf } from '../../cluster/rpc/messages/key-rule.js';

const TEXTS: Readonly<Record<EncryptionRule, string>> = {
  unset: 'the cluster remembers no store with a key',
  backups: 'backups need a key; new stores will need one once every store has had one',
  all: 'backups and new stores need a key',
  lifted: 'the rule is lifted: backups and new stores need no key',
};

export default class ClusterEncryption extends InspectingCommand<typeof ClusterEncryption> {
  static override summary = 'Show, lift or enforce the rule that keeps a cluster encrypted.';
  static override description =
    'Once a store has had a key, a backup needs a key or "none". Once every store has had one, so does a new store. "lift" ends both ' +
    'checks, and a later "enforce" starts them again from the keys that the stores have now. See ' +
    'docs/operations/encryption.md.';
  static override examples = [
    '<%= config.bin %> cluster encryption --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster encryption lift --cluster 127.0.0.1:20170',
  ];
  static override args = {
    action: string({
      description: 'the change; omit it to show the rule',
      options: ['lift', 'enforce'],
    }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<{ rule: EncryptionRule }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const admin = ClusterAdmin.fromFlags(this.flags);
    const { action } = this.args;
    const { record } = await (action === undefined
      ? admin.settings()
      : admin.setEncryptionRule(action === 'lift' ? 'lifted' : 'unset'));
    const rule = encryptionRuleOf(record);
    await this.text(TEXTS[rule]);
    return { rule };
  }
}
