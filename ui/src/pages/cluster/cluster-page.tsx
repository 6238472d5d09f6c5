import type { ReactNode } from 'react';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { Page } from '../../components/layout.tsx';
import { Notice } from '../../components/states.tsx';
import { setParams, useRoute } from '../../shell/route.ts';
import { AddStorage } from './add-storage.tsx';
import { FailoverDialog } from './failover-dialog.tsx';
import { InstanceDrawer } from './instance-drawer.tsx';
import { Issues } from './issues.tsx';
import { OperatorProgress } from './operator-progress.tsx';
import { ConfigureDialog, EditSetDialog } from './replica-set-dialogs.tsx';
import { ReplicaSets } from './replica-sets.tsx';
import { askToProbe, Setup } from './setup.tsx';
import { Summary } from './summary.tsx';

export function ClusterPage({ overview }: { overview: Overview }): ReactNode {
  const operator = useOperator(overview);
  const { isAdmin, canWrite } = useRights();
  const { isConfigured, managed_by_operator: isManaged } = overview;
  const actions = (
    <>
      {isAdmin && !isManaged && (
        <button type="button" className="button" onClick={askToProbe}>
          Probe instance
        </button>
      )}
      {isConfigured && canWrite && <AddStorage overview={overview} />}
      {isConfigured && (
        <button type="button" className="button" onClick={() => setParams({ dialog: 'failover' })}>
          Failover settings
        </button>
      )}
    </>
  );
  return (
    <Page
      title="Cluster"
      subtitle={operator && `Managed by the operator as ${operator.namespace}/${operator.cluster}`}
      actions={actions}
    >
      <OwnFailure overview={overview} />
      {isConfigured && <Summary overview={overview} />}
      {operator && <OperatorProgress operator={operator} overview={overview} />}
      <Issues overview={overview} />
      <Setup overview={overview} />
      {isConfigured && <ReplicaSets overview={overview} />}
      <Dialogs overview={overview} />
    </Page>
  );
}

/**
 * Shows the error of the instance that serves this page. The cluster's list of issues usually has that error, and then
 * nothing is shown here. But the list omits instances that have not joined a cluster.
 */
function OwnFailure({ overview: { self, issues } }: { overview: Overview }): ReactNode {
  const error = self?.error;
  if (!error || (issues ?? []).some(({ message }) => message.includes(error))) return null;
  return (
    <Notice tone="bad" title="This instance has failed">
      {error}
    </Notice>
  );
}

/** Renders the dialog that the URL's parameters name, so that each of these dialogs can be linked to. */
function Dialogs({ overview }: { overview: Overview }): ReactNode {
  const { params } = useRoute();
  const close = (): void =>
    setParams({ dialog: null, instance: null, edit: null, configure: null });
  const common = { overview, onClose: close };
  const [instance, configure] = [params.get('instance'), params.get('configure')];
  const edited = overview.sets.find(({ uuid }) => uuid === params.get('edit'));
  if (params.get('dialog') === 'failover') return <FailoverDialog {...common} />;
  if (instance !== null) return <InstanceDrawer {...common} uuid={instance} />;
  if (configure !== null) return <ConfigureDialog {...common} uri={configure} />;
  return edited && <EditSetDialog key={edited.uuid} {...common} set={edited} />;
}
