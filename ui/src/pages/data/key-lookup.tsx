/** Shows where a sharding key is, and links to its rows in each space. */
import { useQuery } from '@tanstack/react-query';
import type { OperationOutput, SpacesOverview } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { useGet } from '../../api/queries.ts';
import { Field, formValues } from '../../components/fields.tsx';
import { Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { bytes, count, dateTime, plural, sum } from '../../format.ts';
import { href, setParams, useRoute } from '../../shell/route.ts';

type Shown = OperationOutput<'showKey'>;
type Match = Shown['matches'][number];

/** Matches each part of a key in JSON. `JSON.parse` would round a large integer. */
const KEY_PART = /"(?:[^"\\]|\\.)*"|[^[\],\s]+/g;

export function KeyLookup(): ReactNode {
  const key = useRoute().params.get('key') ?? '';
  const query = useQuery({
    queryKey: ['key', key],
    queryFn: () => request<Shown>('POST', 'keys/show', { key }),
    enabled: key !== '',
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  return (
    <>
      <Card title="Look up a key">
        <form
          key={key}
          className="card-body"
          onSubmit={(event) => {
            event.preventDefault();
            // A pasted key often has a stray space. A key that really has one can be written in quotes.
            const typed = formValues(event.currentTarget).text('key').trim();
            if (typed === key) void query.refetch();
            else setParams({ key: typed });
          }}
        >
          <Field
            label="Sharding key"
            name="key"
            defaultValue={key}
            required
            hint='Such as 7, acme or ["eu", 7].'
          />
          <div className="actions">
            <button type="submit" className="button primary">
              Look up
            </button>
          </div>
        </form>
      </Card>
      {key !== '' && (
        <Loaded query={query}>
          {({ matches, withheld }) => {
            const isWithheld = withheld !== undefined;
            const known = matches.filter(hasTrace);
            if (known.length === 0) return <Unknown {...{ matches, isWithheld }} text={key} />;
            return known.map((match, at) => <Found key={at} {...{ match, isWithheld }} />);
          }}
        </Loaded>
      )}
    </>
  );
}

/** Whether the key has rows, jobs, a lock or an erasure, or may have jobs that could not be searched. */
function hasTrace(match: Match): boolean {
  const { spaces, pendingJobs, deadJobs, incomingJobs, deadIncomingJobs, unsearched } = match;
  const lists = [pendingJobs, deadJobs, incomingJobs, deadIncomingJobs, unsearched];
  return (
    match.lock !== undefined ||
    lists.some(({ length }) => length > 0) ||
    spaces.some(({ rows, erasedAt }) => rows > 0 || erasedAt !== undefined)
  );
}

function Unknown(props: {
  text: string;
  matches: readonly Match[];
  isWithheld: boolean;
}): ReactNode {
  const { text, matches, isWithheld } = props;
  const covered = isWithheld ? ' that your grants cover' : '';
  return (
    <Empty icon="search" title={`The key ${text} has no rows or jobs${covered}`}>
      {matches.map(({ spaces, bucketId, replicaSet }, at) => (
        <p key={at}>
          In {spaces.map(({ name }) => name).join(', ')}, it belongs to bucket {bucketId} on{' '}
          {replicaSet}.
        </p>
      ))}
    </Empty>
  );
}

function jobsOf(match: Match, isWithheld: boolean): string {
  const { pendingJobs, deadJobs, incomingJobs, deadIncomingJobs, unsearched } = match;
  const total = (jobs: Match['pendingJobs']): number => sum(jobs.map((job) => job.count));
  const others = [
    [deadJobs, 'dead job', ''],
    [incomingJobs, 'pending job', ' from other keys'],
    [deadIncomingJobs, 'dead job', ' from other keys'],
  ] as const;
  const parts = others.flatMap(([jobs, noun, from]) => {
    const names = jobs.map(({ name }) => name).join(', ');
    return jobs.length > 0 ? `${plural(total(jobs), noun)}${from} (${names})` : [];
  });
  const gap =
    unsearched.length > 0 ? ` The jobs on ${unsearched.join(', ')} could not be searched.` : '';
  const covered = isWithheld ? ' that your grants cover' : '';
  return `${[plural(total(pendingJobs), 'pending job'), ...parts].join(', ')}${covered}.${gap}`;
}

function Found({ match, isWithheld }: { match: Match; isWithheld: boolean }): ReactNode {
  const { key, group, bucketId, replicaSet, spaces } = match;
  const all = useGet<SpacesOverview>('spaces').data?.spaces ?? [];
  const title = `Key ${key} in ${spaces.map(({ name }) => name).join(', ')}`;
  const link = (name: string): ReactNode => {
    const space = all.find((one) => one.name === name && one.group === group);
    if (space === undefined) return name;
    const where = key.match(KEY_PART)?.map((part, at) => {
      const field = space.fields.find((one) => one.name === space.shardingKey?.[at]);
      const isQuoted = part.startsWith('"') && field?.type !== 'scalar' && field?.type !== 'any';
      return ['==', field?.name, isQuoted ? (JSON.parse(part) as string) : part];
    });
    return <a href={href('data', { space: name, group, where: JSON.stringify(where) })}>{name}</a>;
  };
  const wasErased = spaces.some(({ erasedAt }) => erasedAt !== undefined);
  return (
    <Card
      title={title}
      subtitle={`Bucket ${bucketId} on ${replicaSet}, with ${jobsOf(match, isWithheld)}`}
    >
      <Table label={title} columns={['Space', '>Rows', '>Size', ...(wasErased ? ['Erased'] : [])]}>
        {spaces.map((space) => (
          <tr key={space.name}>
            <th scope="row">{link(space.name)}</th>
            <td className="number">{count(space.rows)}</td>
            <td className="number">{bytes(space.bytes)}</td>
            {wasErased && <td>{dateTime(space.erasedAt ?? null)}</td>}
          </tr>
        ))}
      </Table>
    </Card>
  );
}
