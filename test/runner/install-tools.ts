/** Installs the programs that test files need, before the workers could race to do it. */
import path from 'node:path';
import { isOnPath } from '../support/is-on-path.ts';

/** Outside CI, the tests that need kubectl are skipped without it. CI takes it from the Kubernetes tier's programs. */
export async function installKubectlInCi(): Promise<void> {
  if (process.env['CI'] !== 'true' || isOnPath('kubectl')) return;
  const { binariesFolder, ensureBinaries } = await import('../kubernetes/box/binaries.ts');
  const { cacheFolder } = await import('../kubernetes/box/layout.ts');
  const folder = binariesFolder(cacheFolder);
  await ensureBinaries(folder, (line) => process.stdout.write(`${line}\n`));
  process.env['PATH'] = [process.env['PATH'], folder].join(path.delimiter);
}

export async function installServersAndConnectors(files: readonly string[]): Promise<void> {
  const { findEtcd } = await import('../support/servers/etcd.ts');
  findEtcd();
  await installKubectlInCi();
  if (files.some((file) => file.includes('monitoring'))) {
    const { hasPrometheus } = await import('../support/servers/prometheus.ts');
    hasPrometheus();
  }
  if (files.some((file) => file.endsWith('install.test.ts')))
    (await import('../support/projects/packaging-tools.ts')).installPackagingTools();
  if (files.some((file) => file.includes('backup'))) {
    const { hasS3 } = await import('../support/servers/s3.ts');
    hasS3();
  }
  if (files.some((file) => /shop-mirror|jobs-and-streams/.test(file)))
    (await import('../support/servers/postgres.ts')).hasPostgres();
  if (files.some((file) => file.includes('benchmark-rows')))
    (await import('../bench/install-missing.ts')).installMissing('features');
  if (files.some((file) => /web-ui|(board|shop)-page|client-package/.test(file))) {
    const { prepareBrowser } = await import('../support/clients/browser.ts');
    prepareBrowser();
  }
  if (files.some((file) => file.includes('analytics')))
    (await import('../integration/connectors/duckdb.ts')).installDuckDb();
  if (!files.some((file) => /connectors|three-instances/.test(file))) return;
  const { installConnectors } = await import('../integration/connectors/install.ts');
  installConnectors();
}
