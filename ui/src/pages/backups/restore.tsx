/** Lets the user choose a time, and shows the commands that restore a new cluster to it. */
import type { BackupOverview } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { type Overview, useOperator } from '../../api/queries.ts';
import { Copyable } from '../../components/copyable.tsx';
import { Field } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import {
  kubernetesRestore,
  localRestore,
  type Range,
  type Restore,
  restoreOf,
} from './restore-commands.ts';

interface Props {
  readonly overview: Overview;
  readonly stored: BackupOverview;
}

export function ChooseRestore({ range, ...props }: Props & { range: Range }): ReactNode {
  const [typed, setTyped] = useState(range.to);
  const restore = restoreOf(typed, range, props.stored);
  return (
    <>
      <p>A restore creates a new cluster, and leaves this one as it is.</p>
      <Field
        label="Time"
        hint={`From ${range.from} to ${range.to}.`}
        value={typed}
        onChange={({ target }) => setTyped(target.value)}
      />
      {typeof restore === 'string' ? (
        <Notice tone="warn">{restore}</Notice>
      ) : (
        <Commands {...props} restore={restore} />
      )}
    </>
  );
}

function Commands({ overview, stored, restore }: Props & { restore: Restore }): ReactNode {
  const operator = useOperator(overview);
  const { source } = stored;
  const kubernetes = operator && source?.isConfigured && kubernetesRestore(operator, restore);
  const local = localRestore(stored, restore);
  return (
    <>
      {kubernetes && (
        <>
          <p>On Kubernetes, write the manifest of a copy that has no spec.backup:</p>
          <Copyable text={kubernetes.write} />
          <p>Review it, because its roles will reach the same outside services. Then apply it:</p>
          <Copyable text={kubernetes.create} />
        </>
      )}
      {local !== undefined && (
        <>
          <p>
            On your machine, run this beside a cluster.yaml that has no spec.backup
            {source?.kind === 's3' && ', with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY set'}:
          </p>
          <Copyable text={local} />
        </>
      )}
      {!kubernetes && local === undefined && (
        <Notice tone="info">The command is shown once the operator has reported.</Notice>
      )}
    </>
  );
}
