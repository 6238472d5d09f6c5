import { installWithApt } from '../debian-packages.ts';
import { isOnPath } from '../is-on-path.ts';

const PACKAGES = { rpmbuild: 'rpm', 'systemd-analyze': 'systemd', curl: 'curl' };

/** Installs the programs that are needed to run the tutorial's commands and to check the packages that it builds. */
export function installPackagingTools(): void {
  const missing = Object.entries(PACKAGES).filter(([program]) => !isOnPath(program));
  if (missing.length > 0)
    installWithApt('--no-install-recommends', ...missing.map(([, name]) => name));
}
