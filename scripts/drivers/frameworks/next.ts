/**
 * Runs the guide's Next.js application with Tailwind: in development, and then as two standalone builds that share one
 * database.
 */

import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { check, checkEqual, range, type Run } from '../chaos/run.js';
import { Application, bodyOf, commandOf } from './application.js';

const PAGE = 'app/posts/[slug]/page.jsx';
const DATABASE = 'lib/database.js';
/** Next.js gives each worker at least 25 static pages. */
const POSTS = 80;
const READY = 'Ready in';

const FILES = {
  '.gitignore': '/node_modules\n/.next\n/*.tgz\n',
  'app/globals.css': '@import "tailwindcss";\n',
  'app/layout.jsx': `import './globals.css';
    export default function Layout({ children }) { return <html><body>{children}</body></html>; }\n`,
  'next.config.js': `export default { output: 'standalone', experimental: { cpus: 3, agentUpgrade: false } };\n`,
  'postcss.config.mjs': `export default { plugins: { '@tailwindcss/postcss': {} } };\n`,
  'write-posts.js': `import { database } from './${DATABASE}';
    const db = await database();
    for (let i = 0; i < ${POSTS}; i++) await db.put('post:p' + i, { title: process.argv[2] + ' ' + i });\n`,
  'leave-sockets.js': `import { open } from 'nokv';
    await (await open('./data', { multiProcess: true })).put('key', 'value');
    process.kill(process.pid, 'SIGKILL');\n`,
};

export async function testNext(run: Run, port: number): Promise<void> {
  const app = new Application(run, 'next', port, { NEXT_TELEMETRY_DISABLED: '1' });
  const tailwind = ['tailwindcss@4.3.5', '@tailwindcss/postcss@4.3.5'];
  await app.install('next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1', ...tailwind);
  app.copyFromGuide('database.js', DATABASE);
  for (const name of [PAGE, 'app/page.jsx', 'app/visits/route.js']) app.copyFromGuide(name);
  for (const [name, content] of Object.entries(FILES)) app.write(name, content);
  await app.exec('git', 'init', '--quiet');
  await leaveSockets(app);
  await develop(run, app, port);
  for (const visits of [2, 3]) {
    await build(app);
    await app.serve(commandOf('node .next/standalone/'), READY, async () => {
      const html = await bodyOf(port, '/');
      check(html.includes(`Visits: ${visits}<`), () => `the build lacks ${visits} visits: ${html}`);
      checkEqual(await visit(port), visits + 1, 'the visit of the build');
    });
  }
  run.report['next_static_pages'] = POSTS;
}

const visit = async (port: number): Promise<number> => Number(await bodyOf(port, '/visits', 'POST'));

/**
 * Puts a second database into the project, with the sockets of a killed member. The project's .gitignore does not name
 * it.
 */
async function leaveSockets(app: Application): Promise<void> {
  await app.exec('sh', '-c', 'node leave-sockets.js || true');
  const data = join(app.path, 'data');
  const hasSocket = readdirSync(data).some((name) => lstatSync(join(data, name)).isSocket());
  check(hasSocket, () => 'void: the killed member has left no socket');
}

async function develop(run: Run, app: Application, port: number): Promise<void> {
  const writePosts = (title: string): Promise<string> => app.exec('node', 'write-posts.js', title);
  const shows = async (html: string): Promise<boolean> => (await bodyOf(port, '/posts/p7')).includes(html);
  await writePosts('Draft');
  await app.serve('npx next dev --hostname 127.0.0.1', READY, async () => {
    check(await shows('<h1>Draft 7</h1>'), () => 'next dev does not show the post');
    checkEqual(await visit(port), 1, 'the first visit');
    await writePosts('Final');
    check(await shows('<h1>Final 7</h1>'), () => 'next dev does not show the write of a script');
    app.write(DATABASE, `${app.read(DATABASE)}export const edited = true;\n`);
    app.write(PAGE, app.read(PAGE).replace('<h1>', '<h1 className="italic">'));
    const edited = '<h1 class="italic">Final 7</h1>';
    await run.until('next dev shows the edit', () => shows(edited), { pollMs: 500 });
    checkEqual(await visit(port), 2, 'the visit after the edit');
  });
}

async function build(app: Application): Promise<void> {
  const output = await app.execFromGuide('npx next build');
  check(output.includes('static pages using 3 workers'), () => `void: no three workers:\n${output}`);
  for (const i of range(POSTS)) {
    const html = app.read(`.next/server/app/posts/p${i}.html`);
    check(html.includes(`>Final ${i}</h1>`), () => `static page ${i} lacks its title`);
  }
  const assets = readdirSync(join(app.path, '.next/static'), { recursive: true, encoding: 'utf8' });
  const styles = assets.filter((name) => name.endsWith('.css'));
  check(
    styles.some((name) => app.read(`.next/static/${name}`).includes('.font-bold')),
    () => 'void: Tailwind has not scanned the project',
  );
}
