/** The result of `tonearm check`. The application's runtime makes it, and the CLI, which may be another version, prints it. */
import { z } from 'zod';

/** The environment variable with the folder through which the CLI and the application exchange their files. */
export const CHECK_FOLDER_VARIABLE = 'TONEARM_CHECK_FOLDER';
export const CHECK_FILES = { cluster: 'cluster.json', report: 'report.json' } as const;

/** From the least to the most serious. */
export const checkVerdicts = [
  'unchanged',
  'online',
  'waits',
  'pauses-writes',
  'needs-memory',
  'unsafe',
] as const;
export type CheckVerdict = (typeof checkVerdicts)[number];

export type Note = readonly [verdict: CheckVerdict, reason: string];

const findingSchema = z.object({
  /** `space`, `function`, `step`, `job`, `stream`, `migration` or `role`. */
  kind: z.string(),
  name: z.string(),
  verdict: z.enum(checkVerdicts),
  /** Full sentences. */
  reasons: z.array(z.string()).readonly(),
});
export type Finding = z.infer<typeof findingSchema>;

export const checkReportSchema = z.object({
  /** The most serious verdict of the findings. */
  verdict: z.enum(checkVerdicts),
  findings: z.array(findingSchema).readonly(),
});
export type CheckReport = z.infer<typeof checkReportSchema>;

export function isWorse(verdict: CheckVerdict, than: CheckVerdict): boolean {
  return checkVerdicts.indexOf(verdict) > checkVerdicts.indexOf(than);
}

/** Combines the findings about the same thing, such as those of several replica sets. The worst reasons come first. */
export function reportOf(all: readonly Finding[]): CheckReport {
  const findings = [...Map.groupBy(all, ({ kind, name }) => `${kind} ${name}`).values()].flatMap(
    (same) => {
      const sorted = worstFirst(same);
      const reasons = [...new Set(sorted.flatMap((each) => each.reasons))];
      return sorted.slice(0, 1).map((worst) => ({ ...worst, reasons }));
    },
  );
  return { verdict: worstFirst(findings)[0]?.verdict ?? 'unchanged', findings };
}

function worstFirst(findings: readonly Finding[]): readonly Finding[] {
  const rank = ({ verdict }: Finding): number => checkVerdicts.indexOf(verdict);
  return findings.toSorted((a, b) => rank(b) - rank(a));
}
