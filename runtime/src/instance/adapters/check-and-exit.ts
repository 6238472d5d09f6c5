/** What `runCluster` does under `tonearm check`: it compares the application with a cluster, and starts no instance. */
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { type Application, checkApplication } from '../../evolution/check-application.ts';
import { CHECK_FILES } from '../../evolution/core/check-report.ts';
import { systemClock } from '../../foundation/clock.ts';
import { JobServices } from '../wiring/application/job-services.ts';

export async function checkAndExit(folder: string, application: Application): Promise<never> {
  JobServices.check(application.roles);
  const cluster: unknown = JSON.parse(
    await readFile(path.join(folder, CHECK_FILES.cluster), 'utf8'),
  );
  const report = await checkApplication(cluster, application, systemClock);
  await writeFile(path.join(folder, CHECK_FILES.report), JSON.stringify(report));
  process.exit(0);
}
