/** Lists the busiest and the largest sharding keys. */
import type { BusiestKeys, LargestKeys } from '@tonearm/runtime/internal';
import type { ReactNode } from 'react';
import { useGet } from '../../api/queries.ts';
import { KeyLink } from '../../components/key-link.tsx';
import { Card, Table } from '../../components/layout.tsx';
import { MissingInstances } from '../../components/missing-instances.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, count, dateTime } from '../../format.ts';

export function Busiest(): ReactNode {
  const query = useGet<BusiestKeys>('top/busiest', 5000);
  return (
    <Card title="Busiest keys" subtitle="The last one to two minutes, estimated from a sample.">
      <Loaded query={query}>
        {({ keys, runMs: totalMs, missing }) => (
          <>
            <MissingInstances names={missing} />
            {keys.length === 0 ? (
              <Empty icon="functions" title="No recent calls" />
            ) : (
              <Table
                label="Busiest keys"
                columns={['Key', '>Calls', '>Share of run time', 'Replica set', 'Called through']}
              >
                {keys.map(({ key, calls, runMs, replicaSet, sources }) => (
                  <tr key={`${replicaSet} ${key}`}>
                    <th scope="row" className="wraps">
                      <KeyLink text={key} />
                    </th>
                    <td className="number">{count(calls)}</td>
                    <td className="number">
                      {runMs > 0 && `${((100 * runMs) / totalMs).toFixed(1)}%`}
                    </td>
                    <td>{replicaSet}</td>
                    <td className="wraps">{sources.join(', ')}</td>
                  </tr>
                ))}
              </Table>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Largest(): ReactNode {
  const query = useGet<LargestKeys>('top/largest', false, false);
  const measured = query.data === undefined ? '' : ` Measured at ${dateTime(query.dataUpdatedAt)}.`;
  return (
    <Card
      title="Largest keys"
      subtitle={`To find them, each leader reads rows for up to five seconds.${measured}`}
      actions={
        <button
          type="button"
          className="button"
          disabled={query.isFetching}
          onClick={() => void query.refetch()}
        >
          Measure
        </button>
      }
    >
      {(query.isFetching || query.isFetched) && <Loaded query={query}>{drawLargest}</Loaded>}
    </Card>
  );
}

function drawLargest({ keys, partial, missing }: LargestKeys): ReactNode {
  return (
    <>
      {missing.map(({ name, error }) => (
        <Notice key={name} tone="warn" title={`${name} was not measured`}>
          {error}
        </Notice>
      ))}
      {partial.length > 0 && (
        <Notice tone="warn" title={`Not every row of ${partial.join(', ')} was read`}>
          Keys may be missing, or larger than shown. The command line can read for longer.
        </Notice>
      )}
      <Table label="Largest keys" columns={['Key', '>Size', '>Rows', 'Replica set', 'Spaces']}>
        {keys.map((one, at) => (
          <tr key={at}>
            <th scope="row" className="wraps">
              <KeyLink text={one.key} />
            </th>
            <td className="number">{bytes(one.bytes)}</td>
            <td className="number">{count(one.rows)}</td>
            <td>{one.replicaSet}</td>
            <td className="wraps">{one.spaces.join(', ')}</td>
          </tr>
        ))}
      </Table>
    </>
  );
}
