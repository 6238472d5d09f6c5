import type { ReactNode } from 'react';
import { type Overview, useOperator, useOverview } from '../../api/queries.ts';
import { Icon } from '../../components/icon.tsx';
import { Stat } from '../../components/layout.tsx';
import { bytes, count, NONE, sum } from '../../format.ts';
import { isWorking } from './harm.ts';
import { isWritable, judgeBuckets, judgeHealth } from './health.ts';
import { shortImage } from './images.ts';

export function Summary({ overview }: { overview: Overview }): ReactNode {
  const known = judgeHealth(overview);
  const { tone, text, detail } = useOverview().isRefetchError
    ? ({ tone: 'neutral', text: 'Unknown', detail: `Last known state: ${known.text}.` } as const)
    : known;
  const { sets } = overview;
  const instances = sets.flatMap((set) => set.servers);
  const healthy = instances.filter(isWorking);
  const disabled = instances.filter((one) => one.disabled).length;
  const versions = new Set(instances.flatMap(({ boxinfo }) => boxinfo?.general.version ?? []));
  const images = Object.keys(useOperator(overview)?.images ?? {});
  const running =
    images.length > 0 ? (
      <span title={images.join(', ')}>image {images.map(shortImage).join(', ')}</span>
    ) : (
      `Tonearm ${[...versions].join(', ')}`
    );
  return (
    <section className="card summary" aria-label="Health">
      <div className={`verdict ${tone}`} role="status">
        <Icon name={tone === 'neutral' ? 'info' : tone} />
        <div>
          <h2>{text}</h2>
          <p>{detail}</p>
        </div>
      </div>
      <dl className="stats">
        <Stat
          label="Instances up"
          value={`${healthy.length} / ${instances.length}`}
          note={disabled > 0 ? `${disabled} disabled` : running}
        />
        <Stat
          label="Replica sets"
          value={sets.length}
          note={`${sets.filter(isWritable).length} accepting writes`}
        />
        <BucketStat overview={overview} />
        <Stat
          label="Memory for rows"
          value={bytes(sum(instances.map(({ statistics }) => statistics?.quota_used)))}
          note={`of ${bytes(sum(instances.map(({ statistics }) => statistics?.quota_size)))}`}
        />
        <Stat
          label="Failover"
          value={<span className="capitalize">{overview.failover_params.mode}</span>}
          note={failoverNote(overview)}
        />
      </dl>
    </section>
  );
}

function failoverNote({ failover_paused: isPaused, failover_params: params }: Overview): string {
  if (isPaused) return 'paused';
  if (params.mode === 'disabled') return 'leaders do not move';
  if (params.mode !== 'stateful') return 'automatic';
  return params.state_provider === 'etcd2' ? 'with etcd' : 'with the stateboard';
}

function BucketStat({ overview }: { overview: Overview }): ReactNode {
  const buckets = judgeBuckets(overview);
  if (buckets === undefined) return <Stat label="Buckets" value={NONE} note="not bootstrapped" />;
  const { total, tone, text } = buckets;
  const note = tone === 'bad' ? <span className="dangerous">{text}</span> : text;
  return <Stat label="Buckets" value={count(total)} note={note} />;
}
