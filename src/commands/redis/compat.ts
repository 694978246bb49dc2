import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RedisCompat extends InspectingCommand<typeof RedisCompat> {
  static override summary = 'List the commands of Redis 7 and their support status.';
  static override examples = ['<%= config.bin %> redis compat', '<%= config.bin %> redis compat --json'];

  override async run(): Promise<object> {
    const { redisCompatibility } = await import('../../server/redis/redis-node.js');
    const commands = redisCompatibility();
    const count = (support: string): number => commands.filter((command) => command.support === support).length;
    await this.table(
      ['COMMAND', 'GROUP', 'SUPPORT', 'NOTE'],
      commands.map(({ name, group, support, note }) => [name, group, support, note]),
    );
    await this.text('');
    await this.text(
      `${formatCountOf(commands.length, 'command')} of Redis 7: ${count('yes')} yes, ` +
        `${count('partly')} partly, ${count('no')} no`,
    );
    return { supported: count('yes'), partly: count('partly'), missing: count('no'), commands };
  }
}
