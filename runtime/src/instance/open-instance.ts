/**
 * The first steps of a start: locks the working directory, loads the instance's identity, and binds the gossip port.
 */

import { mkdirSync } from 'node:fs';
import type { InstanceIdentity } from '../contract/identity.ts';
import { systemClock } from '../foundation/clock.ts';
import { ClusterKeyring } from '../foundation/keyring.ts';
import type { Logger } from '../foundation/logger.ts';
import { readBootId } from '../foundation/node/machine.ts';
import { systemRandom } from '../foundation/random.ts';
import { InstanceTls } from '../net/adapters/instance-tls.ts';
import { PodAddresses } from '../net/adapters/pod-addresses.ts';
import { type DirectoryLock, lockDirectory } from '../storage/adapters/directory-lock.ts';
import { NodeDisk } from '../storage/adapters/node-disk.ts';
import { finishArchiving } from './archive-data.ts';
import { openIdentity } from './identity-service.ts';
import { InstanceMembership } from './instance-membership.ts';
import { defaultCookieIssues } from './issues/core/default-cookie.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';

export interface OpenedInstance {
  readonly lock: DirectoryLock;
  readonly disk: NodeDisk;
  readonly identity: InstanceIdentity;
  readonly keyring: ClusterKeyring;
  readonly tls: InstanceTls | undefined;
  /** A logger that adds the instance's UUID to each line. */
  readonly logger: Logger;
  readonly membership: InstanceMembership;
  readonly pods: PodAddresses;
}

export async function openInstance(
  settings: InstanceOptions,
  parentLogger: Logger,
): Promise<OpenedInstance> {
  const tls = settings.tls && new InstanceTls(settings.tls, systemClock);
  // Only the owner may read the directory, because it contains the rows and the passwords in the config.
  mkdirSync(settings.workdir, { recursive: true, mode: 0o700 });
  const lock = await lockDirectory(settings.workdir);
  const disk = new NodeDisk(settings.workdir);
  await finishArchiving(disk);
  const opened = await openIdentity(disk, {
    clusterUuid: settings.clusterUuid,
    bootId: readBootId(),
    logMode: settings.logMode,
    newUuid: systemRandom.uuid(),
  });
  if (opened.kind === 'failed') throw new Error(`${settings.workdir}: ${opened.reason}`);
  const { identity } = opened;
  const logger = parentLogger.child({ uuid: identity.uuid });
  const keyring = new ClusterKeyring(settings.clusterCookie, settings.otherCookies);
  for (const { message } of defaultCookieIssues(keyring.accepted, settings.httpHost))
    logger.warn({}, message);
  const pods = new PodAddresses();
  const membership = await InstanceMembership.open({ settings, identity, keyring, logger, pods });
  return { lock, disk, identity, keyring, tls, logger, membership, pods };
}
