import { integer, option } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag, scopeFlag } from '../../cli/flags/cluster-flags.js';

export default class ConfigPd extends InspectingCommand<typeof ConfigPd> {
  static override summary = 'Print the addresses or workdirs of PD from a topology file.';
  static override examples = [
    '<%= config.bin %> config pd --field addr --scope docker',
    '<%= config.bin %> config pd --field workdir',
  ];
  static override flags = {
    config: configFlag,
    scope: scopeFlag(),
    id: integer({
      description: 'id of the PD member (default all, separated by commas)',
      env: 'NOKV_PD_ID',
      min: 1,
    }),
    field: option({
      description: 'the field to print',
      env: 'NOKV_FIELD',
      options: ['addr', 'workdir', 'http'] as const,
      default: 'addr' as const,
    })(),
  };

  override async run(): Promise<{ value: string }> {
    const { readTopology } = await import('../../cluster/config/topology-file.js');
    const { resolvePd } = await import('../../cluster/config/topology.js');
    const { withWorkdirOnHost } = await import('../../cluster/config/topology-workdir.js');
    const { scope, field, config, id } = this.flags;
    const all = resolvePd(readTopology(config), scope).map((one) => withWorkdirOnHost(one, scope));
    if (all.length === 0) {
      throw new NokvError('NOKV_NOT_FOUND', `${config} has no "pd"`, {
        hint: 'Add "pd" to the file, or write a new file with "nokv config init --pd 1"',
      });
    }
    const wanted = id === undefined ? all : all.filter((one) => one.id === id);
    if (wanted.length === 0) {
      throw new NokvError('NOKV_NOT_FOUND', `${config} has no process ${id} of "pd"`, {
        hint: `It has ${all.map((one) => one.id).join(', ')}`,
      });
    }
    const values = wanted.map(({ address, workdir, http }) => ({ addr: address, workdir, http })[field]);
    if (values.includes(undefined)) {
      throw new NokvError('NOKV_NOT_FOUND', `${config} names no ${field} of "pd" for ${scope}`, {
        hint: 'Add it to the file, or choose another --field or --scope',
      });
    }
    const value = values.join(',');
    await this.text(value);
    return { value };
  }
}
