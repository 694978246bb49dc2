/** The form of an accepted difference from the previous release, and the rules that tie it to the changelog. */

/** Replaces every occurrence of a text in a file of the release. */
export interface Edit {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

interface Step {
  /** A part of the upgrade step, as the changelog has it in the section of this version. */
  readonly step: string;
}

export interface AcceptedCommand extends Step {
  /** The difference as the check prints it, such as `nokv get has lost --as-of`. */
  readonly command: string;
}

/** The edit applies the step to an example. The example then runs to its end, and cannot hide a second difference. */
export interface AcceptedExample extends Step, Edit {
  /** A test of the release that fails without the edit, as the check prints it: `FILE > TITLE`. */
  readonly test: string;
}

export type Accepted = AcceptedCommand | AcceptedExample;

const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ').trim();

/** Describes each step that the section of `version` lacks. */
export function missingSteps(accepted: readonly Accepted[], changelog: string, version: string): string[] {
  const section = changelog.split(/^## /m).find((text) => text.split(/\s/, 1)[0] === version) ?? '';
  return [...new Set(accepted.map(({ step }) => oneLine(step)))]
    .filter((step) => step === '' || !oneLine(section).includes(step))
    .map((step) => `The section ${version} of CHANGELOG.md lacks the step "${step}"`);
}

/** Describes each difference of the command line that is not accepted, and each accepted one that was not found. */
export function unmatchedCommands(accepted: readonly Accepted[], found: readonly string[]): string[] {
  const listed = accepted.flatMap((entry) => ('command' in entry ? [entry.command] : []));
  return [
    ...found.filter((text) => !listed.includes(text)).map((text) => `Not accepted: ${text}`),
    ...listed.filter((text) => !found.includes(text)).map((text) => `Accepted, but does not occur: ${text}`),
  ];
}
