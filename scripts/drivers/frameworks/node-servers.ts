/**
 * Builds the guide's applications for Nuxt and SvelteKit twice, and checks that the second build finds the row of the
 * first.
 */

import { checkEqual, type Run } from '../chaos/run.js';
import { Application, bodyOf, commandOf } from './application.js';

const SVELTE_CONFIG = `import adapter from '@sveltejs/adapter-node';
export default { kit: { adapter: adapter() } };\n`;
const VITE_CONFIG = `import { sveltekit } from '@sveltejs/kit/vite';
export default { plugins: [sveltekit()] };\n`;

export async function testNuxt(run: Run, port: number): Promise<void> {
  const app = new Application(run, 'nuxt', port, { NUXT_TELEMETRY_DISABLED: '1' });
  await app.install('nuxt@4.7.1');
  app.copyFromGuide('database.js', 'server/utils/database.js');
  app.copyFromGuide('server/routes/visits.js');
  app.write('app.vue', '<template><p>Shop</p></template>\n');
  run.report['nuxt_builds'] = await buildTwice(app, port, 'npx nuxt build', 'node .output/');
}

export async function testSvelteKit(run: Run, port: number): Promise<void> {
  const app = new Application(run, 'sveltekit', port, {});
  await app.install(
    '@sveltejs/kit@2.70.4',
    '@sveltejs/adapter-node@5.5.8',
    '@sveltejs/vite-plugin-svelte@7.4.0',
    'svelte@5.65.0',
    'vite@8.4.6',
  );
  app.copyFromGuide('database.js', 'src/lib/server/database.js');
  app.copyFromGuide('src/routes/visits/+server.js');
  app.write('svelte.config.js', SVELTE_CONFIG);
  app.write('vite.config.js', VITE_CONFIG);
  app.write('src/app.html', '<head>%sveltekit.head%</head><div>%sveltekit.body%</div>\n');
  run.report['sveltekit_builds'] = await buildTwice(app, port, 'npx vite build', 'node build/');
}

/** `build` and `start` begin commands of the guide. Returns the number of builds. */
async function buildTwice(app: Application, port: number, build: string, start: string): Promise<number> {
  let builds = 0;
  for (; builds < 2; builds++) {
    await app.execFromGuide(build);
    await app.serve(commandOf(start), 'Listening on', async () => {
      checkEqual(Number(await bodyOf(port, '/visits')), builds, 'the visits of earlier builds');
      checkEqual(Number(await bodyOf(port, '/visits', 'POST')), builds + 1, 'the new visit');
    });
  }
  return builds;
}
