/** Starts `nokv ui` from the files that npm packs, and opens its page in Chromium. */

import { join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import type { Variables } from '../../commands/support/spawn.js';
import { Project } from '../../package/project.js';
import { findProgram, has } from '../../support/requires.js';

const executablePath = findProgram('chromium', 'chromium-browser', 'google-chrome', 'chrome');
/** Test files share this module, but a project ends with its suite, so `useChromium` installs one for each. */
export let program: string[];
let browser: Browser;

export const hasChromium = () => has('Chromium', executablePath !== undefined);

/** Installs nokv and runs one browser for the tests of the calling suite. */
export function useChromium(): void {
  const { installed } = new Project();
  beforeAll(async () => {
    program = [join(installed, 'bin/run.js')];
    browser = await chromium.launch({
      executablePath: executablePath!,
      args: ['--disable-gpu', '--disable-quic'],
    });
  });
  afterAll(() => browser.close());
}

export async function startUi(args: string[], env: Variables = {}): Promise<{ link: string; server: NokvProcess }> {
  const server = new NokvProcess(['ui', ...args], env, { program });
  return { link: (await server.line('Open ')).slice('Open '.length), server };
}

/**
 * The test fails if the page throws, violates its content security policy, or requests anything from another origin.
 */
export async function visit(link: string, width = 1280, timezoneId?: string): Promise<Page> {
  const context = await browser.newContext({
    viewport: { width, height: 720 },
    ...(timezoneId && { timezoneId }),
  });
  const page = await context.newPage();
  const faults: string[] = [];
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('console', (message) => /Content Security|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('request', (request) => request.url().startsWith(new URL(link).origin) || faults.push(request.url()));
  onTestFinished(async () => {
    await context.close();
    expect(faults).toEqual([]);
  });
  await page.goto(link);
  return page;
}

export const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
export const sees = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
