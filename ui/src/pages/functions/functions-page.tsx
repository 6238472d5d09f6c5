/** Shows the totals of each function in the whole cluster, and its recent failed and slow calls. */
import type { ClusterFunctions } from '@tonearm/runtime/internal';
import type { ReactNode } from 'react';
import { useGet } from '../../api/queries.ts';
import { KeyLink } from '../../components/key-link.tsx';
import { Badge, Card, Page, Table } from '../../components/layout.tsx';
import { MissingInstances } from '../../components/missing-instances.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { count, dateTime, duration, NONE } from '../../format.ts';
import { RunFunction } from './run-function.tsx';

const TOTAL_COLUMNS = [
  'Name',
  'Kind',
  '>Calls',
  '>Rejected',
  '>Failed',
  '>Total time',
  '>Mean',
  '>Longest',
  '>Scanned rows per call',
];
const RUN_COLUMNS = [
  'Time',
  'Name',
  'Error',
  'Key',
  'Instance',
  'Reference',
  '>Duration',
  '>Scanned rows',
  'Index used',
  'Index to ask for',
];
/** Each refresh queries every instance. */
const REFRESH_MS = 5000;

export function FunctionsPage(): ReactNode {
  const query = useGet<ClusterFunctions>('function-stats', REFRESH_MS);
  return (
    <Page title="Functions">
      <RunFunction />
      <Loaded query={query}>
        {(stats) => (
          <>
            <MissingInstances names={stats.missing} />
            <Figures {...stats} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Figures({ functions, failed, slow, slowMs }: ClusterFunctions): ReactNode {
  if (functions.length === 0)
    return (
      <Empty icon="functions" title="No calls have been reported">
        Mutations, queries, mutation jobs and rpc functions appear here after their first call.
      </Empty>
    );
  return (
    <>
      <Card
        title="Totals"
        subtitle="Since each instance started. A rejected call threw an expected error, such as an AppError."
      >
        <Table label="Totals by function" columns={TOTAL_COLUMNS}>
          {functions.map(drawTotals)}
        </Table>
      </Card>
      <Runs
        title="Recent failed calls"
        subtitle="Search the instance's log for the reference to find the message and the stack."
        runs={failed}
      />
      <Runs
        title="Recent slow calls"
        subtitle={`Calls that took ${slowMs} ms or more.`}
        runs={slow}
      />
    </>
  );
}

function drawTotals(totals: ClusterFunctions['functions'][number]): ReactNode {
  const { name, kind, calls, rejected, failed, totalMs, maxMs, scannedRows } = totals;
  return (
    <tr key={`${kind} ${name}`}>
      <th scope="row">{name}</th>
      <td>{kind}</td>
      <td className="number">{count(calls)}</td>
      <td className="number">{count(rejected)}</td>
      <td className="number">{failed === 0 ? 0 : <Badge tone="bad">{count(failed)}</Badge>}</td>
      <td className="number">{duration(totalMs / 1000)}</td>
      <td className="number">{duration(totalMs / calls / 1000)}</td>
      <td className="number">{duration(maxMs / 1000)}</td>
      <td className="number">{kind === 'rpc' ? NONE : count(scannedRows / calls)}</td>
    </tr>
  );
}

function Runs(props: {
  title: string;
  subtitle: string;
  runs: ClusterFunctions['slow'];
}): ReactNode {
  const { title, subtitle, runs } = props;
  return (
    <Card title={title} subtitle={subtitle}>
      {runs.length === 0 ? (
        <Empty icon="good" title="None" />
      ) : (
        <Table label={title} columns={RUN_COLUMNS}>
          {runs.map(drawRun)}
        </Table>
      )}
    </Card>
  );
}

function drawRun(run: ClusterFunctions['slow'][number]): ReactNode {
  const { at, name, kind, instance, elapsedMs, scannedRows, suggestedIndexes, error, reference } =
    run;
  return (
    <tr key={`${instance} ${name} ${at} ${elapsedMs}`}>
      <td>{dateTime(at)}</td>
      <th scope="row">{name}</th>
      <td className={error === null ? undefined : 'wraps'}>{error ?? NONE}</td>
      <td>{run.key === undefined ? NONE : <KeyLink text={run.key} />}</td>
      <td>{instance}</td>
      <td>{reference === null ? NONE : <code>{reference}</code>}</td>
      <td className="number">{duration(elapsedMs / 1000)}</td>
      <td className="number">{kind === 'rpc' ? NONE : count(scannedRows)}</td>
      <td>
        {run.index === undefined ? (
          NONE
        ) : (
          <>
            <code>{run.index.name}</code> of {run.index.space}
          </>
        )}
      </td>
      <td>
        {suggestedIndexes === undefined ? (
          NONE
        ) : (
          <>
            <code>{suggestedIndexes.names.join(' or ')}</code> of {suggestedIndexes.space}
          </>
        )}
      </td>
    </tr>
  );
}
