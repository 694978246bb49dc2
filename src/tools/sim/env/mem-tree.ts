/**
 * The directories of the simulated disk. Every directory has the entries a process sees and those
 * on the disk; the difference is a list of operations, each of which a power loss keeps or undoes
 * as a whole, independently of the others, until its directory is synced. A rename between two
 * directories is one operation until one of the two is synced.
 *
 * A tree with the rules of Windows ignores the case of names. Like the journal of NTFS, it also makes its changes
 * durable in their order.
 *
 * Paths are POSIX; a relative path starts at the root.
 */

import { posix } from 'node:path';
import type { CrashChooser, MemFileNode, Space } from './mem-file-node.js';

export class MemDirectoryNode {
  readonly kind = 'directory';
  entries: Map<string, MemNode> = new Map();
  durable: Map<string, MemNode> = new Map();
}

export type MemNode = MemFileNode | MemDirectoryNode;

export type DirectoryChange = 'create' | 'link' | 'remove' | 'rename' | 'mkdir' | 'rmdir';

/** Sets (or with null deletes) one entry. */
interface Effect {
  readonly directory: MemDirectoryNode;
  readonly name: string;
  readonly node: MemNode | null;
}

interface UnsyncedChange {
  readonly change: DirectoryChange;
  readonly path: string;
  /** Target of a rename, '' otherwise. */
  readonly to: string;
  /** The effects in order. A sync of one of two directories removes that directory's effects. */
  effects: Effect[];
}

/** Extends the crash choices for files with those for directory changes. */
export interface TreeCrashChooser extends CrashChooser {
  /** Returns true if the change reached the disk. */
  keepChange(change: DirectoryChange, path: string, to: string): boolean;
}

/** Where an entry is, or would be. */
export interface Location {
  readonly parent: MemDirectoryNode;
  readonly name: string;
}

export class MemTree {
  #root = new MemDirectoryNode();
  #unsynced: UnsyncedChange[] = [];
  readonly #isWindows: boolean;

  constructor(isWindows = false) {
    this.#isWindows = isWindows;
  }

  /** Returns the spelling with which a directory stores a name. */
  #storedName({ entries }: MemDirectoryNode, name: string): string {
    if (!this.#isWindows || entries.has(name)) return name;
    const lower = name.toLowerCase();
    return [...entries.keys()].find((other) => other.toLowerCase() === lower) ?? name;
  }

  /** Returns the node at a path, or undefined if it is missing or the path continues below a file. */
  find(path: string): MemNode | undefined {
    let node: MemNode | undefined = this.#root;
    for (const name of partsOf(path)) {
      if (node?.kind !== 'directory') return undefined;
      node = node.entries.get(this.#storedName(node, name));
    }
    return node;
  }

  /** The directory in which the last part of a path would be an entry, or an errno. */
  locate(path: string): Location | string {
    const parts = partsOf(path);
    const name = parts.pop();
    if (name === undefined) return 'EBUSY';
    let parent: MemNode = this.#root;
    for (const part of parts) {
      const next: MemNode | undefined = parent.entries.get(this.#storedName(parent, part));
      if (next === undefined) return 'ENOENT';
      if (next.kind !== 'directory') return 'ENOTDIR';
      parent = next;
    }
    return { parent, name: this.#storedName(parent, name) };
  }

  /** Adds an entry: of a new node, or (link) of a file that has one. Requires: the name is free. */
  add(change: 'create' | 'link' | 'mkdir', path: string, parent: MemDirectoryNode, name: string, node: MemNode): void {
    this.#apply({ change, path, to: '', effects: [{ directory: parent, name, node }] });
  }

  /** Removes an entry. Requires: it is there, and a directory is empty. */
  drop(change: 'remove' | 'rmdir', path: string, parent: MemDirectoryNode, name: string): void {
    this.#apply({ change, path, to: '', effects: [{ directory: parent, name, node: null }] });
  }

  /** Moves an entry over another or a free name. Requires: `node` is the entry `fromName`. */
  move(from: Location & { readonly path: string }, to: Location & { readonly path: string }, node: MemNode): void {
    const effects: Effect[] = [
      { directory: from.parent, name: from.name, node: null },
      { directory: to.parent, name: to.name, node },
    ];
    this.#apply({ change: 'rename', path: from.path, to: to.path, effects });
  }

  #apply(change: UnsyncedChange): void {
    for (const { directory, name, node } of change.effects) {
      const before = directory.entries.get(name);
      if (node === null) {
        directory.entries.delete(name);
      } else {
        directory.entries.set(name, node);
        if (node.kind === 'file') node.links++;
      }
      if (before?.kind === 'file') before.links--;
    }
    // This comes last, because a rename removes the file's only link before it adds the new one.
    this.#unsynced.push(change);
  }

  /** Makes all entries of a directory durable. */
  sync(directory: MemDirectoryNode): void {
    directory.durable = new Map(directory.entries);
    for (const change of this.#unsynced) {
      change.effects = change.effects.filter((effect) => effect.directory !== directory);
    }
    this.#unsynced = this.#unsynced.filter((change) => change.effects.length > 0);
  }

  /** Returns a function that makes the changes durable which one directory has had up to now. */
  prepareSync(directory: MemDirectoryNode): () => void {
    const covered = [...this.#unsynced];
    return () => {
      const unsynced = new Set(this.#unsynced);
      for (const change of covered.filter((one) => unsynced.has(one))) {
        for (const { name, node } of change.effects.filter((one) => one.directory === directory)) {
          if (node === null) directory.durable.delete(name);
          else directory.durable.set(name, node);
        }
        change.effects = change.effects.filter((effect) => effect.directory !== directory);
      }
      this.#unsynced = this.#unsynced.filter((change) => change.effects.length > 0);
    };
  }

  /** Returns a function that makes the changes durable which all directories have had up to now. */
  prepareCommit(): () => void {
    const last = this.#unsynced.at(-1);
    return () => {
      const committed = this.#unsynced.splice(0, last === undefined ? 0 : this.#unsynced.indexOf(last) + 1);
      for (const { directory, name, node } of committed.flatMap(({ effects }) => effects)) {
        if (node === null) directory.durable.delete(name);
        else directory.durable.set(name, node);
      }
    };
  }

  /** Makes everything durable: a starting point for a test. */
  syncAll(upTo: number): void {
    syncNode(this.#root, upTo);
    this.#unsynced = [];
  }

  /** Every change of a directory that a power loss may undo, as "change path[ to]". */
  unsyncedChanges(): string[] {
    return this.#unsynced.map(({ change, path, to }) => `${change} ${path}${to === '' ? '' : ` ${to}`}`);
  }

  /** Calls `visit` with every file a process can reach, in the order of names. */
  forEachFile(visit: (path: string, file: MemFileNode) => void): void {
    walk(this.#root, '/', visit);
  }

  /** Copies everything, unsynced states included. */
  clone(space: Space): MemTree {
    const copy = new MemTree(this.#isWindows);
    const copies = new Map<MemNode, MemNode>();
    copy.#root = cloneNode(this.#root, space, copies) as MemDirectoryNode;
    copy.#unsynced = this.#unsynced.map((change) => ({
      ...change,
      effects: change.effects.map(({ directory, name, node }) => ({
        directory: cloneNode(directory, space, copies) as MemDirectoryNode,
        name,
        node: node === null ? null : cloneNode(node, space, copies),
      })),
    }));
    countLinks(copies.values());
    return copy;
  }

  /** The tree as found after a power loss; everything in it is durable. */
  crash(space: Space, chooser: TreeCrashChooser): MemTree {
    const found = new Map<MemDirectoryNode, Map<string, MemNode>>();
    const entriesOf = (directory: MemDirectoryNode): Map<string, MemNode> => {
      return found.getOrInsertComputed(directory, () => new Map(directory.durable));
    };
    for (const { change, path, to, effects } of this.#unsynced) {
      const isKept = chooser.keepChange(change, path, to);
      if (!isKept && this.#isWindows) break;
      if (!isKept) continue;
      for (const { directory, name, node } of effects) {
        if (node === null) entriesOf(directory).delete(name);
        else entriesOf(directory).set(name, node);
      }
    }
    const copy = new MemTree(this.#isWindows);
    const copies = new Map<MemNode, MemNode>();
    const build = (node: MemNode, path: string): MemNode => {
      const known = copies.get(node);
      if (known !== undefined) return known;
      if (node.kind === 'file') {
        const file = node.crash(space, path, chooser);
        copies.set(node, file);
        return file;
      }
      const directory = new MemDirectoryNode();
      copies.set(node, directory);
      for (const [name, child] of byName(entriesOf(node))) {
        directory.entries.set(name, build(child, posix.join(path, name)));
      }
      directory.durable = new Map(directory.entries);
      return directory;
    };
    copy.#root = build(this.#root, '/') as MemDirectoryNode;
    countLinks(copies.values());
    return copy;
  }
}

function partsOf(path: string): string[] {
  return posix
    .normalize(`/${path}`)
    .split('/')
    .filter((part) => part !== '');
}

function byName(entries: Map<string, MemNode>): [string, MemNode][] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1));
}

function walk(node: MemNode, path: string, visit: (path: string, file: MemFileNode) => void): void {
  if (node.kind === 'file') visit(path, node);
  else for (const [name, child] of byName(node.entries)) walk(child, posix.join(path, name), visit);
}

function syncNode(node: MemNode, upTo: number): void {
  if (node.kind === 'file') {
    node.sync(upTo);
    return;
  }
  node.durable = new Map(node.entries);
  for (const child of node.entries.values()) syncNode(child, upTo);
}

function cloneNode(node: MemNode, space: Space, copies: Map<MemNode, MemNode>): MemNode {
  const known = copies.get(node);
  if (known !== undefined) return known;
  if (node.kind === 'file') {
    const file = node.clone(space);
    copies.set(node, file);
    return file;
  }
  const directory = new MemDirectoryNode();
  copies.set(node, directory);
  for (const [name, child] of node.entries) directory.entries.set(name, cloneNode(child, space, copies));
  for (const [name, child] of node.durable) directory.durable.set(name, cloneNode(child, space, copies));
  return directory;
}

/** A file that only a handle kept alive has no handle on the copy: its storage goes back. */
function countLinks(nodes: Iterable<MemNode>): void {
  const all = [...nodes];
  for (const node of all) {
    if (node.kind !== 'directory') continue;
    for (const child of node.entries.values()) if (child.kind === 'file') child.links++;
  }
  for (const node of all) if (node.kind === 'file') node.maybeFree();
}
