/** The admin API's operations on vshard groups. Each group is a set of replica sets that share the same buckets. */

import type { ConfigService } from '../config/config-service.ts';
import { topologyOf, toSection, vshardGroupsOf } from '../config/core/read-sections.ts';
import { editGroup, type GroupPatch, planBootstrap } from '../config/core/topology/edit-groups.ts';
import type { ConfigVersion, RemadeRange, VshardGroup } from '../contract/cluster-config.ts';
import type { Json } from '../contract/json.ts';
import type { ConfigPatch } from '../contract/two-phase.ts';
import { ClusterError } from '../foundation/errors.ts';

export interface GroupsBootstrap {
  readonly bootstrapped: readonly string[];
  /** The groups that have no replica set with a positive weight yet. */
  readonly empty: readonly string[];
}

export interface VshardGroupsApi {
  groups(): Readonly<Record<string, VshardGroup>>;
  /** Changes the given options. A null value restores the default. */
  edit(group: string, patch: GroupPatch): Promise<VshardGroup>;
  /** Changes the options of several groups in one config commit. */
  editAll(groups: readonly string[], patch: GroupPatch): Promise<void>;
  /** Assigns lost buckets to replica sets, whose leaders then recreate them. */
  remake(group: string, ranges: readonly RemadeRange[]): Promise<void>;
  /** Assigns the initial buckets of every group that is not bootstrapped yet. */
  bootstrap(): Promise<GroupsBootstrap>;
}

export interface VshardGroupsOptions {
  readonly config: Pick<ConfigService, 'active'>;
  readonly change: (patch: ConfigPatch, message: string) => Promise<ConfigVersion>;
}

/** These fields are set by bootstrapping or by recreating buckets, and cannot be edited. */
const FIXED: readonly string[] = ['bucket_count', 'bootstrapped', 'assignment', 'remade'];

export function vshardGroupsApi({ config, change }: VshardGroupsOptions): VshardGroupsApi {
  const sections = () => {
    if (config.active === undefined) throw new ClusterError('CONFIG_MISSING');
    return config.active.sections;
  };
  const groups = () => vshardGroupsOf({ sections: sections() });
  const editAll = async (names: readonly string[], patch: GroupPatch): Promise<void> => {
    for (const name of names) findGroup(groups(), name);
    const fixed = FIXED.find((field) => Object.hasOwn(patch, field));
    if (fixed !== undefined) {
      throw new ClusterError('REQUEST_INVALID', {
        message: `${fixed} cannot be changed: it is fixed when a group is bootstrapped.`,
        field: fixed,
      });
    }
    const isDeclared = names.some((name) => groups()[name]?.is_balance_declared === true);
    if (isDeclared && Object.hasOwn(patch, 'rebalancer_balance')) {
      throw new ClusterError('STATE_FORBIDS', {
        message: 'The operator sets rebalancer_balance: change spec.balanceBy of the Cluster.',
        field: 'rebalancer_balance',
      });
    }
    const edited = names.reduce<Json>(
      (section, name) => editGroup(section, name, patch),
      sections()['vshard_groups'] ?? {},
    );
    const message = `${Object.keys(patch).join(', ')} changed for ${names.join(', ')}`;
    await change({ vshard_groups: edited }, message);
  };
  return {
    groups,
    editAll,
    edit: async (name, patch) => {
      await editAll([name], patch);
      return findGroup(groups(), name);
    },
    remake: async (name, ranges) => {
      const group = findGroup(groups(), name);
      const remade = [...(group.remade ?? []), ...ranges];
      const edited = toSection({ ...groups(), [name]: { ...group, remade } });
      await change({ vshard_groups: edited }, `lost buckets are recreated: ${name}`);
    },
    bootstrap: async () => {
      const { groups: next, ...done } = planBootstrap(
        groups(),
        topologyOf({ sections: sections() }),
      );
      if (done.bootstrapped.length > 0) {
        const names = done.bootstrapped.join(', ');
        await change({ vshard_groups: toSection(next) }, `buckets were assigned: ${names}`);
      } else if (done.empty.length === 0) {
        throw new ClusterError('STATE_FORBIDS', { message: nothingToDo(groups()) });
      }
      return done;
    },
  };
}

/** Throws NOT_FOUND if there is no such group. */
export function findGroup(
  groups: Readonly<Record<string, VshardGroup>>,
  name: string,
): VshardGroup {
  const group = Object.hasOwn(groups, name) ? groups[name] : undefined;
  if (group !== undefined) return group;
  const known = Object.keys(groups).join(', ') || 'none';
  throw new ClusterError('NOT_FOUND', {
    message: `There is no vshard group "${name}"; the config has ${known}.`,
    field: 'group',
  });
}

function nothingToDo(groups: Readonly<Record<string, VshardGroup>>): string {
  return Object.keys(groups).length === 0
    ? 'The cluster config has no vshard group: add the section "vshard_groups" first.'
    : 'All vshard groups are already bootstrapped.';
}
