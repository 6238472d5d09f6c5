/**
 * Lets an instance find the data that version 0.1.0 created from the same `instances.yml`.
 *
 * That version ignored YAML merge keys and read `00123` as `123`, so it may have derived a different working directory
 * or cluster cookie from the file.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import path from 'node:path';
import { parse } from 'yaml';
import { instanceIdentitySchema } from '../../contract/identity.ts';
import type { MountedFiles } from '../../foundation/mounted-files.ts';
import { checkJson } from '../../storage/core/json-checksum.ts';
import { IDENTITY_FILE, spareOf } from '../../storage/small-files/small-files.ts';

/** Derives a cluster UUID from the cookie, for clusters that have no operator to assign one. */
export function uuidOfCookie(cookie: string): string {
  const hex = createHash('sha256').update(`tonearm cluster ${cookie}`).digest('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-5${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}

/** Returns the UUID of the cluster whose data is in `workdir`, or undefined if there is no data. */
export function clusterUuidIn(files: MountedFiles, workdir: string): string | undefined {
  const read = (file: string): string | undefined => {
    try {
      const { content } = checkJson(files.read(path.join(workdir, file)));
      return instanceIdentitySchema.parse(JSON.parse(new TextDecoder().decode(content)))
        .clusterUuid;
    } catch {
      // A damaged file is restored or reported when the instance opens the directory.
      return undefined;
    }
  };
  return read(IDENTITY_FILE) ?? read(spareOf(IDENTITY_FILE));
}

/** Reads the sections of `instances.yml` files as version 0.1.0 did, and skips files that it could not have parsed. */
export function readSectionsAsBefore(
  files: MountedFiles,
  names: readonly string[],
): Record<string, unknown> {
  const entries = names.flatMap((file) => {
    try {
      const text = Buffer.from(files.read(file)).toString();
      return Object.entries(parse(text, { logLevel: 'error' }) as object);
    } catch {
      return [];
    }
  });
  return Object.fromEntries(entries);
}
