import { describe, expect, it } from 'vitest';
import { NetOutbox, type OutboxSocket } from '../../../src/env/net/net-outbox.js';

/**
 * Returns a socket that accepts all data, or retains it if it is slow. All sockets record their writes in `log`, in
 * order.
 */
function socketOf(name: string, log: string[], isSlow = false): OutboxSocket & { held: number } {
  const socket = {
    held: 0,
    writable: true,
    get writableLength() {
      return socket.held;
    },
    get writableNeedDrain() {
      return socket.held > 0;
    },
    write(bytes: Uint8Array) {
      log.push(`${name}:${Buffer.from(bytes).toString()}`);
      if (isSlow) socket.held += bytes.length;
      return !isSlow;
    },
  };
  return socket;
}

function whileReading(outbox: NetOutbox, read: () => void): void {
  outbox.isReading = true;
  read();
  outbox.isReading = false;
}

function outboxOf(): { outbox: NetOutbox; endTurn: () => void } {
  const later: (() => void)[] = [];
  const outbox = new NetOutbox((callback) => later.push(callback));
  return { outbox, endTurn: () => later.splice(0).forEach((callback) => callback()) };
}

describe('NetOutbox', () => {
  it('buffers writes during input until the turn ends, keeps their order, and lets the caller reuse the bytes', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const [a, b] = [socketOf('a', log), socketOf('b', log)];
    const bytes = Buffer.from('1');
    whileReading(outbox, () => expect(outbox.write(a, bytes)).toBe(true));
    bytes.fill('x');
    whileReading(outbox, () => outbox.write(b, Buffer.from('2')));
    whileReading(outbox, () => outbox.write(a, Buffer.from('3')));
    expect(log).toEqual([]);
    endTurn();
    expect(log).toEqual(['a:1', 'b:2', 'a:3']);
    whileReading(outbox, () => outbox.write(a, Buffer.from('4')));
    endTurn();
    expect(log.slice(3)).toEqual(['a:4']);
  });

  it('writes at once, after the buffered data, if no input is being read or the data is long', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const a = socketOf('a', log);
    whileReading(outbox, () => outbox.write(a, Buffer.from('1')));
    expect(outbox.write(a, Buffer.from('2'))).toBe(true);
    expect(log).toEqual(['a:1', 'a:2']);
    whileReading(outbox, () => {
      outbox.write(a, Buffer.from('3'));
      outbox.write(a, Buffer.alloc(20_000, 'l'));
    });
    expect(log.slice(2)).toEqual(['a:3', `a:${'l'.repeat(20_000)}`]);
    endTurn();
    expect(log).toHaveLength(4);
  });

  it('switches to another buffer if a slow socket has retained the full one', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const [slow, fast] = [socketOf('s', log, true), socketOf('f', log)];
    whileReading(outbox, () => {
      outbox.write(slow, Buffer.from('first'));
      for (let i = 0; i < 40; i++) outbox.write(fast, Buffer.alloc(16_000, 'x'));
    });
    endTurn();
    expect(log).toHaveLength(41);
  });

  it('buffers no more than its capacity', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const a = socketOf('a', log);
    whileReading(outbox, () => {
      for (let i = 0; i < 100; i++) outbox.write(a, Buffer.alloc(16_000, `${i % 10}`));
    });
    expect(log.length).toBeGreaterThan(60);
    endTurn();
    expect(log.map((line) => line.slice(0, 3))).toEqual(Array.from({ length: 100 }, (_, i) => `a:${i % 10}`));
  });

  it('does not overwrite the bytes that a slow socket retains, and sends it nothing out of order', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const slow = socketOf('slow', log, true);
    const given: Uint8Array[] = [];
    slow.write = (bytes: Uint8Array) => {
      given.push(bytes);
      slow.held += bytes.length;
      return false;
    };
    whileReading(outbox, () => outbox.write(slow, Buffer.from('first')));
    endTurn();
    whileReading(outbox, () => expect(outbox.write(slow, Buffer.from('second'))).toBe(false));
    whileReading(outbox, () => outbox.write(socketOf('b', log), Buffer.from('other')));
    endTurn();
    expect(given.map((bytes) => Buffer.from(bytes).toString())).toEqual(['first', 'second']);
  });

  it('drops the data of a destroyed socket', () => {
    const { outbox, endTurn } = outboxOf();
    const log: string[] = [];
    const gone = socketOf('gone', log);
    whileReading(outbox, () => outbox.write(gone, Buffer.from('1')));
    Object.defineProperty(gone, 'writable', { value: false });
    endTurn();
    expect(log).toEqual([]);
  });

  it('bypasses the stream of a socket with nothing queued, and gives the stream what the kernel does not accept', () => {
    const log: string[] = [];
    const later: (() => void)[] = [];
    let room = Infinity;
    const writeNow = (descriptor: number, bytes: Uint8Array, start: number, length: number) => {
      if (room === 0) throw new Error('EAGAIN');
      const taken = Math.min(room, length);
      room -= taken;
      log.push(`${descriptor}:${Buffer.from(bytes.subarray(start, start + taken)).toString()}`);
      return taken;
    };
    const outbox = new NetOutbox((callback) => later.push(callback), writeNow);
    const socket = socketOf('stream', log, true);
    const endTurn = (): void => later.splice(0).forEach((callback) => callback());
    whileReading(outbox, () => outbox.write(socketOf('other', log), Buffer.from('a')));
    whileReading(outbox, () => outbox.write(socket, Buffer.from('bc'), 7));
    endTurn();
    expect(outbox.write(socket, Buffer.from('de'), 7)).toBe(true);
    expect(log.splice(0)).toEqual(['other:a', '7:bc', '7:de']);
    room = 1;
    expect(outbox.write(socket, Buffer.from('fg'), 7)).toBe(false);
    room = Infinity;
    outbox.write(socket, Buffer.from('h'), 7);
    expect(log.splice(0)).toEqual(['7:f', 'stream:g', 'stream:h']);
    socket.held = 0;
    room = 0;
    outbox.write(socket, Buffer.from('ij'), 7);
    expect(log).toEqual(['stream:ij']);
  });
});
