/** How each platform opens a link in the user's browser. */

/**
 * Returns the program and the first arguments that open a link, or undefined if this process has no desktop. OpenSSH
 * sets SSH_CONNECTION in a remote session (ssh(1)), and a Unix desktop sets DISPLAY or WAYLAND_DISPLAY. Windows gets
 * `rundll32`, because `start` needs a shell.
 */
export function linkOpener(
  platform: NodeJS.Platform = process.platform,
  env: NodeJS.ProcessEnv = process.env,
): readonly [program: string, ...args: string[]] | undefined {
  if (env['SSH_CONNECTION']) return undefined;
  if (platform === 'darwin') return ['open'];
  if (platform === 'win32') return ['rundll32', 'url.dll,FileProtocolHandler'];
  return env['DISPLAY'] || env['WAYLAND_DISPLAY'] ? ['xdg-open'] : undefined;
}
