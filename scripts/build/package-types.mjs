/**
 * Copies the type declarations of bundled packages, which a user's compiler would not find otherwise. They go to
 * dist/types/packages/NAME, and every import of them, in our declarations or theirs, is redirected there.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** Matches at most one import per line, and none in comments. */
const IMPORT = /^(?!\s*\*)(.*\bfrom )(['"])([^'".][^'"]*)\2/gm;

/**
 * The declarations must also compile without Node's types. With those types, they match what the packages themselves
 * declare: bytes are Buffers, and emitters have all of Node's methods.
 */
const BUFFER = `
type Buffer = typeof globalThis extends { Buffer: { alloc(size: number): infer B } } ? B : Uint8Array;
`;
const EVENTS = `
type Listener = (...args: any[]) => void;
export declare class EventEmitter {
  on(event: string | symbol, listener: Listener): this;
  once(event: string | symbol, listener: Listener): this;
  off(event: string | symbol, listener: Listener): this;
  addListener(event: string | symbol, listener: Listener): this;
  removeListener(event: string | symbol, listener: Listener): this;
  removeAllListeners(event?: string | symbol): this;
  prependListener(event: string | symbol, listener: Listener): this;
  prependOnceListener(event: string | symbol, listener: Listener): this;
  setMaxListeners(count: number): this;
  getMaxListeners(): number;
  listeners(event: string | symbol): Function[];
  rawListeners(event: string | symbol): Function[];
  listenerCount(event: string | symbol, listener?: Function): number;
  eventNames(): (string | symbol)[];
  emit(event: string | symbol, ...args: any[]): boolean;
}
`;

/** Rewrites the imports of a declaration that goes to `file` below `types`, and copies the packages that it imports. */
export function withPackages(root, types, file, text) {
  return text.replace(IMPORT, (all, before, quote, name) => {
    if (name.startsWith('node:')) return all;
    const target = join(types, 'packages', name);
    if (!existsSync(target)) copyDeclarations(root, types, name, target);
    const path = relative(dirname(file), join(target, 'index.js')).replaceAll('\\', '/');
    return `${before}${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`;
  });
}

function copyDeclarations(root, types, name, target) {
  mkdirSync(target, { recursive: true });
  if (name === 'events') {
    writeFileSync(join(target, 'index.d.ts'), EVENTS);
    return;
  }
  const source = join(root, 'node_modules', name);
  for (const path of readdirSync(source, { recursive: true })) {
    if (!path.endsWith('.d.ts') || /(^|[\\/])(node_modules|test)[\\/]/.test(path)) continue;
    const file = join(target, path);
    mkdirSync(dirname(file), { recursive: true });
    const text = readFileSync(join(source, path), 'utf8');
    const hasBuffer = /\bBuffer\b/.test(text);
    writeFileSync(file, withPackages(root, types, file, text) + (hasBuffer ? BUFFER : ''));
  }
}
