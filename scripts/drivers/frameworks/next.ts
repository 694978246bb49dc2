/** Runs the guide's Next.js application in development, builds its static pages, and serves the build. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { check, checkEqual, codeOf, range, type Run } from '../chaos/run.js';
import { Application, bodyOf } from './application.js';

const PAGE = 'app/posts/[slug]/page.jsx';
const DATABASE = 'lib/database.js';
/** Next.js gives each worker at least 25 static pages. */
const POSTS = 80;

const LAYOUT =
  'export default function Layout({ children }) { return <html><body>{children}</body></html>; }\n';
const CONFIG = 'export default { experimental: { cpus: 3, agentUpgrade: false } };\n';
const WRITE_POSTS = `import { db } from './${DATABASE}';
  for (let i = 0; i < ${POSTS}; i++) await db.put('post:p' + i, { title: process.argv[2] + ' ' + i });\n`;

export async function testNext(run: Run, port: number): Promise<void> {
  const app = new Application(run, 'next', { NEXT_TELEMETRY_DISABLED: '1' });
  await app.install('next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1');
  for (const name of [DATABASE, PAGE, 'app/visits/route.js']) app.copyFromGuide(name);
  app.write('app/layout.jsx', LAYOUT);
  app.write('next.config.js', CONFIG);
  app.write('write-posts.js', WRITE_POSTS);
  const writePosts = (title: string): Promise<string> =>
    app.exec(process.execPath, 'write-posts.js', title);
  const shows = async (html: string): Promise<boolean> =>
    (await bodyOf(port, '/posts/p7')).includes(html);
  const visit = async (): Promise<number> => Number(await bodyOf(port, '/visits', 'POST'));

  await writePosts('Draft');
  await serve(run, app, 'dev', port, async () => {
    check(await shows('<h1>Draft 7</h1>'), () => 'next dev does not show the post');
    checkEqual(await visit(), 1, 'the first visit');
    await writePosts('Final');
    check(await shows('<h1>Final 7</h1>'), () => 'next dev does not show the write of a script');
    app.write(DATABASE, `${app.read(DATABASE)}export const edited = true;\n`);
    app.write(PAGE, app.read(PAGE).replaceAll('h1>', 'h2>'));
    await run.until('next dev shows the edit', () => shows('<h2>Final 7</h2>'), { pollMs: 500 });
    checkEqual(await visit(), 2, 'the visit after the edit');
  });

  const output = await app.exec(join(app.path, 'node_modules/.bin/next'), 'build');
  check(
    output.includes('static pages using 3 workers'),
    () => `void: no three workers:\n${output}`,
  );
  for (const i of range(POSTS)) {
    const html = app.read(`.next/server/app/posts/p${i}.html`);
    check(html.includes(`<h2>Final ${i}</h2>`), () => `static page ${i} lacks its title`);
  }
  await serve(run, app, 'start', port, async () =>
    checkEqual(await visit(), 3, 'the visit of the build'),
  );
  run.report['next_static_pages'] = POSTS;
}

/** Runs a server of Next.js during `work`. The server has a process group of its own, because it starts further processes. */
async function serve(
  run: Run,
  app: Application,
  command: string,
  port: number,
  work: () => Promise<void>,
): Promise<void> {
  run.progress(`next ${command}`);
  const args = [command, '--hostname', '127.0.0.1', '--port', String(port)];
  const options = { cwd: app.path, env: app.env, detached: true };
  const child = spawn(join(app.path, 'node_modules/.bin/next'), args, options);
  const closed = once(child, 'close');
  const kill = (): void => {
    try {
      process.kill(-child.pid!, 'SIGKILL');
    } catch (error) {
      if (codeOf(error) !== 'ESRCH') throw error;
    }
  };
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  process.on('exit', kill);
  try {
    await run.until(`next ${command} is ready`, () => output.includes('Ready in'));
    await work();
    check(!output.includes('NOKV_'), () => `next ${command} has logged an error:\n${output}`);
  } finally {
    run.note(output);
    kill();
    process.off('exit', kill);
    await closed;
  }
}
