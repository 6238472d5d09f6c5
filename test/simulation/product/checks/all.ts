/** Lists the checks that run beside Safe. */
import type { Check, Run } from '../run.ts';
import { Acknowledged } from './acknowledged.ts';
import { bounded } from './bounded.ts';
import { truthful } from './truthful.ts';
import { unattended } from './unattended.ts';

export function checksOf(run: Run): readonly Check[] {
  const acknowledged = new Acknowledged();
  return [unattended(run, acknowledged), truthful(run, acknowledged), bounded(run)];
}
