/** A browser that is installed, without a window: spoken to over a pipe, by the protocol of Chromium's developer tools. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome', 'chrome'];

/** On PATH; undefined: there is none. */
export function browserPath(): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return folders.flatMap((folder) => NAMES.map((name) => join(folder, name))).find(existsSync);
}

/** A new one that asks nobody outside; as root it does not start with its sandbox. */
const FLAGS = [
  ...['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-sync'],
  ...['--disable-background-networking', '--disable-component-update', '--remote-debugging-pipe'],
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
];

interface Reply {
  readonly id?: number;
  readonly result?: Record<string, unknown>;
  readonly error?: { readonly message: string };
}

export class Browser {
  readonly #process: ChildProcess;
  readonly #folder: string;
  readonly #waiting: Map<number, (reply: Reply) => void>;
  #lastId: number;
  #received: string;
  #session: string;

  private constructor(path: string) {
    this.#folder = mkdtempSync(join(tmpdir(), 'nokv-browser-'));
    this.#process = spawn(path, [...FLAGS, `--user-data-dir=${this.#folder}`], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
    });
    this.#waiting = new Map();
    this.#lastId = 0;
    this.#received = '';
    this.#session = '';
    const from = this.#process.stdio[4] as Readable;
    from.setEncoding('utf8').on('data', (text: string) => {
      this.#take(text);
    });
  }

  /** With one page of this size, in the colors of the night or the day. */
  static async open(path: string, width = 1280, height = 900, colors = 'light'): Promise<Browser> {
    const browser = new Browser(path);
    const { targetId } = await browser.#send('Target.createTarget', { url: 'about:blank' });
    const attach = { targetId, flatten: true };
    const { sessionId } = await browser.#send('Target.attachToTarget', attach);
    browser.#session = String(sessionId);
    const size = { width, height, deviceScaleFactor: 1, mobile: false };
    await browser.#send('Emulation.setDeviceMetricsOverride', size);
    const features = [{ name: 'prefers-color-scheme', value: colors }];
    await browser.#send('Emulation.setEmulatedMedia', { features });
    return browser;
  }

  #take(text: string): void {
    const messages = (this.#received + text).split('\0');
    this.#received = messages.pop() ?? '';
    for (const message of messages) {
      const reply = JSON.parse(message) as Reply;
      const waiting = this.#waiting.get(reply.id ?? 0);
      this.#waiting.delete(reply.id ?? 0);
      waiting?.(reply);
    }
  }

  async #send(method: string, params: object): Promise<Record<string, unknown>> {
    const id = ++this.#lastId;
    const session = this.#session === '' ? {} : { sessionId: this.#session };
    const reply = new Promise<Reply>((resolve) => this.#waiting.set(id, resolve));
    const to = this.#process.stdio[3] as Writable;
    to.write(`${JSON.stringify({ id, method, params, ...session })}\0`);
    const { result = {}, error } = await reply;
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result;
  }

  async go(url: string): Promise<void> {
    await this.#send('Page.navigate', { url });
  }

  /** The value of an expression in the page, which may be a promise. */
  async value(expression: string): Promise<unknown> {
    const how = { expression, awaitPromise: true, returnByValue: true };
    const { result, exceptionDetails } = await this.#send('Runtime.evaluate', how);
    if (exceptionDetails !== undefined) throw new Error(JSON.stringify(exceptionDetails));
    return (result as { readonly value?: unknown }).value;
  }

  /** Looks until the expression is true in the page. */
  async until(expression: string): Promise<void> {
    const wait = `new Promise((resolve) => {
      const look = () => ((${expression}) ? resolve(true) : setTimeout(look, 20));
      look();
    })`;
    await this.value(wait);
  }

  /** Presses keys such as 'Tab', 'Enter', 'ArrowDown'. */
  async press(...keys: readonly string[]): Promise<void> {
    for (const key of keys) {
      const text = key === 'Enter' ? { text: '\r' } : {};
      const code = { Tab: 9, Enter: 13, ArrowLeft: 37, ArrowDown: 40 }[key] ?? 0;
      const pressed = { key, code: key, windowsVirtualKeyCode: code };
      await this.#send('Input.dispatchKeyEvent', { type: 'keyDown', ...pressed, ...text });
      await this.#send('Input.dispatchKeyEvent', { type: 'keyUp', ...pressed });
    }
  }

  /** Of the whole page, as a PNG. */
  async picture(): Promise<Buffer> {
    const how = { captureBeyondViewport: true };
    const { data } = await this.#send('Page.captureScreenshot', how);
    return Buffer.from(String(data), 'base64');
  }

  async close(): Promise<void> {
    const ended = new Promise((resolve) => this.#process.once('exit', resolve));
    // In order: its helpers still write to the folder otherwise.
    this.#session = '';
    await this.#send('Browser.close', {});
    await ended;
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
