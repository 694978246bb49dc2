import { integer } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag, scopeFlag } from '../../cli/flags/cluster-flags.js';

interface Setting {
  readonly name: string;
  readonly value: string | number | null;
  /** The field of the topology file that the value comes from. */
  readonly from: string;
}

export default class ConfigExplain extends InspectingCommand<typeof ConfigExplain> {
  static override summary = 'Show the settings of a store, and the fields they come from.';
  static override examples = [
    '<%= config.bin %> config explain --store 1 --scope docker',
    '<%= config.bin %> config explain --store 2',
  ];
  static override flags = {
    config: configFlag,
    scope: scopeFlag(),
    store: integer({
      description: 'id of the store',
      env: 'NOKV_STORE_ID',
      default: 1,
      min: 1,
    }),
  };

  override async run(): Promise<{ settings: readonly Setting[] }> {
    const { readTopology } = await import('../../cluster/config/topology-file.js');
    const { regionsOf, resolvePd, resolveStore } = await import('../../cluster/config/topology.js');
    const { withWorkdirOnHost } = await import('../../cluster/config/topology-workdir.js');
    const topology = readTopology(this.flags.config);
    const id = this.flags.store;
    const store = topology.stores.find((one) => one.store_id === id);
    if (store === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', `${this.flags.config} has no store ${id}`);
    }
    const found = resolveStore(topology, store, this.flags.scope);
    const fields = { ...topology, ...store } as unknown as Record<string, unknown>;
    const fieldOf = (value: string | undefined, names: readonly string[]): string =>
      names.find((name) => fields[name] === value && value !== undefined) ??
      names.find((name) => String(fields[name]).replaceAll('{id}', String(id)) === value) ??
      'default';
    const setting = (name: string, value: string | undefined, names: readonly string[]): Setting => ({
      name,
      value: value ?? null,
      from: fieldOf(value, names),
    });
    const isDocker = this.flags.scope === 'docker';
    const address = isDocker ? ['docker_addr', 'addr'] : ['addr'];
    const listen = isDocker ? ['docker_listen_addr', 'listen_addr'] : ['listen_addr'];
    const workdir = ['work_dir', 'store_work_dir_template'];
    const dockerWorkdir = ['docker_work_dir', 'store_docker_work_dir_template'];
    const regions = regionsOf(topology).filter(({ storeIds }) => storeIds.includes(id)).length;
    const pd = resolvePd(topology, this.flags.scope)
      .map(({ address: at }) => at)
      .join(', ');
    const settings = [
      setting('cluster id', topology.cluster_id, ['cluster_id']),
      setting('address', found.address, address),
      setting('listens at', found.listen, [...listen, ...address]),
      {
        ...setting('workdir', found.workdir, isDocker ? [...dockerWorkdir, ...workdir] : workdir),
        value: withWorkdirOnHost(found, this.flags.scope).workdir ?? null,
      },
      setting('metrics', found.metrics, ['metrics_addr']),
      setting('redis', found.redis, ['redis_addr']),
      { name: 'regions', value: regions, from: topology.regions ? 'regions' : 'default' },
      { name: 'control plane', value: pd || null, from: topology.pd ? 'pd' : 'default' },
    ];
    await this.table(
      ['SETTING', 'VALUE', 'FROM'],
      settings.map(({ name, value, from }) => [name, value ?? '-', from]),
    );
    return { settings };
  }
}
