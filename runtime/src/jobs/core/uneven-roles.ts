/** Finds roles whose jobs or streams stop working for some buckets, because only a part of a vshard group runs the role. */

interface RoleWork {
  readonly name: string;
  readonly jobs?: readonly unknown[] | undefined;
  readonly streams?: readonly unknown[] | undefined;
}

/**
 * Returns a message for each such role that this replica set lacks. `here` has the roles that are enabled on it, and
 * `inGroup` those that are enabled on any storage of its vshard group.
 */
export function describeMissingRoles(
  roles: Iterable<RoleWork>,
  here: readonly string[],
  inGroup: readonly string[],
): string[] {
  return [...roles]
    .filter(({ name }) => inGroup.includes(name) && !here.includes(name))
    .filter(({ jobs = [], streams = [] }) => jobs.length + streams.length > 0)
    .map(
      ({ name }) =>
        `Role "${name}" has jobs or streams, and is enabled on only some storages of this vshard group. They do not run for the buckets of this replica set until you enable it here too.`,
    );
}
