/** Runs the parts of the disaster test, and prints the summary. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { range, Run } from '../chaos/run.js';
import { BackupDrill } from './backups.js';
import { Commands } from './commands.js';
import type { Drill, Settings } from './drill.js';
import { loseMajority } from './majority.js';

export async function runDisasters(settings: Settings): Promise<void> {
  const run = new Run(settings.seed, (line) => {
    if (settings.isVerbose) console.error(`${(performance.now() / 1000).toFixed(1)} s: ${line}`);
  });
  const home = mkdtempSync(join(tmpdir(), 'nokv-disaster-'));
  const drill = { settings, run, home, commands: new Commands(run, settings.kills) };
  try {
    await Promise.race([runParts(drill), run.failed]);
  } catch (error) {
    console.error(error, `\nThe backups are in ${home}`);
    process.exit(1);
  }
  rmSync(home, { recursive: true });
}

async function runParts(drill: Drill): Promise<void> {
  const { settings, commands } = drill;
  if (settings.backups > 0) console.log((await new BackupDrill(drill).run()).join('\n'));
  for (const i of range(settings.majorities)) await loseMajority(drill, i % 3 !== 1);
  console.log(`${settings.majorities} lost majorities are recovered`);
  const kills = [...commands.kills].map(([name, count]) => `${name} ${count}`);
  console.log(`kills that hit a running command: ${kills.join(', ') || 'none'}`);
}
