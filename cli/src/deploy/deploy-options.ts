/** The options of `tonearm deploy`. */
import type { OutputOptions } from '../project/report.ts';

export interface DeployOptions extends OutputOptions {
  readonly file?: string;
  readonly context?: string;
  readonly namespace?: string;
  readonly registry?: string;
  readonly engine?: string;
  readonly platform?: string;
  readonly operatorValues?: string;
  readonly check: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  /** The limit of each wait, in milliseconds. 0 means no limit. */
  readonly timeout: number;
}
