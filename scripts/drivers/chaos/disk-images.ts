/**
 * Disks that can lose power. Each workdir is an ext4 file system in a loop-mounted image. The image holds only what the
 * file system has written to its device, so a copy of the image lacks the data that is still in the page cache. This
 * needs Linux and root.
 */

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Run } from './run.js';

/** The images are sparse. This size keeps the nodes far from their limits for a full disk. */
const IMAGE_SIZE = '16G';

const imageOf = (directory: string): string => `${directory}.image`;

function command(program: string, ...args: readonly string[]): void {
  execFileSync(program, args, { stdio: 'pipe' });
}

export class DiskImages {
  readonly #mounted = new Set<string>();

  constructor() {
    // The unmount is lazy, because the nodes may still be running when a failed test exits.
    process.on('exit', () => {
      for (const directory of this.#mounted) spawnSync('umount', ['--lazy', directory]);
    });
  }

  /** Tries a disk at this unused path. Returns the reason if this machine cannot mount it, and otherwise undefined. */
  static obstacle(directory: string): string | undefined {
    const disks = new DiskImages();
    try {
      disks.add(directory);
      disks.unmountAll();
      return undefined;
    } catch (error) {
      return (error as Error).message.trim().split('\n').at(-1);
    } finally {
      for (const path of [directory, imageOf(directory)]) {
        rmSync(path, { recursive: true, force: true });
      }
    }
  }

  /** Creates the directory, and mounts an empty file system on it. */
  add(directory: string): void {
    mkdirSync(directory);
    command('mkfs.ext4', '-q', '-J', 'size=16', imageOf(directory), IMAGE_SIZE);
    this.#mount(directory);
  }

  /** Copies what is on each device, without a sync. No process may write to the file systems meanwhile. */
  async copy(run: Run): Promise<void> {
    for (const directory of this.#mounted) {
      const image = imageOf(directory);
      // The kernel writes dirty pages back on its own. A copy that overlaps such a write may be a state that the device
      // never had.
      await run.until(`the device of ${directory} is idle during a copy`, async () => {
        const before = finishedWrites(directory);
        await promisify(execFile)('cp', ['--sparse=always', image, `${image}.copy`]);
        return before !== undefined && before === finishedWrites(directory);
      });
    }
  }

  /** Replaces each file system with its copy. The mount replays the journal, as it does after a power loss. */
  restore(): void {
    const directories = [...this.#mounted];
    this.unmountAll();
    for (const directory of directories) {
      renameSync(`${imageOf(directory)}.copy`, imageOf(directory));
      this.#mount(directory);
    }
  }

  unmountAll(): void {
    for (const directory of this.#mounted) {
      command('umount', directory);
      this.#mounted.delete(directory);
    }
  }

  #mount(directory: string): void {
    // Without noinit_itable, the kernel would fill the image with empty inode tables in the background.
    command('mount', '-o', 'loop,noinit_itable', imageOf(directory), directory);
    this.#mounted.add(directory);
  }
}

/**
 * The number of writes that the device of a mounted directory has finished, or undefined while a request is in flight.
 */
function finishedWrites(directory: string): number | undefined {
  const { dev } = statSync(directory);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >>> 20) << 8)];
  // The kernel's Documentation/block/stat.rst lists the fields.
  const fields = readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/);
  return fields[8] === '0' ? Number(fields[4]) : undefined;
}
