import type { ReactNode } from 'react';
import type { Overview } from '../../api/queries.ts';
import { setParams, useRoute } from '../../shell/route.ts';

/** Chooses the instance for both the charts and the events. */
export function InstanceSelect(props: { label: string; overview: Overview }): ReactNode {
  const chosen = useRoute().params.get('instance') ?? '';
  const servers = props.overview.sets.flatMap((set) => set.servers);
  return (
    <select
      aria-label={props.label}
      value={chosen}
      onChange={({ target }) => setParams({ instance: target.value })}
    >
      <option value="">Whole cluster</option>
      {servers.map(({ uuid, alias }) => (
        <option key={uuid} value={uuid}>
          {alias}
        </option>
      ))}
      {chosen !== '' && !servers.some(({ uuid }) => uuid === chosen) && <option>{chosen}</option>}
    </select>
  );
}
