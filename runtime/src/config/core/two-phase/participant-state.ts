/** The state, events and effects of a two-phase commit participant. See `two-phase-participant.ts`. */
import type { ClusterConfig } from '../../../contract/cluster-config.ts';
import type {
  Change,
  ChangeState,
  PrepareAnswer,
  PrepareRequest,
  Refusal,
} from '../../../contract/two-phase.ts';
import type { DecisionKind, KnownDecision, ParticipantView } from './decisions.ts';

export interface Lock {
  readonly change: Change;
  readonly next: ClusterConfig;
}

/** The participant's durable state. */
export interface Holdings {
  readonly active: ClusterConfig | undefined;
  readonly lock: Lock | undefined;
  /** The outcomes (commit or abort) of recent config changes that this instance knows of, oldest first. */
  readonly decisions: readonly KnownDecision[];
}

export interface ParticipantState extends Holdings {
  readonly self: { readonly uuid: string; readonly clusterUuid: string };
  readonly rules: ParticipantRules;
  readonly task: ParticipantTask | undefined;
}

/** The safety rules that a simulation breaks on purpose, to verify that its checkers notice. */
export interface ParticipantRules {
  /** If true, a commit decision is stored before the config is installed. */
  readonly storeBeforeInstall: boolean;
  /**
   * If true, a prepared change keeps this instance's config lock until the instance has learned whether the change was
   * committed or aborted.
   */
  readonly keepLockWhileUndecided: boolean;
  /**
   * If true, a participant checks whether a change has already been decided when it prepares that change. A `prepare`
   * that arrives after the abort then leaves no config lock behind.
   */
  readonly refuseLatePrepare: boolean;
}

export const SAFE_RULES: ParticipantRules = {
  storeBeforeInstall: true,
  keepLockWhileUndecided: true,
  refuseLatePrepare: true,
};

export type ParticipantRequest =
  | { readonly kind: 'prepare'; readonly request: PrepareRequest }
  | { readonly kind: 'commit'; readonly changeId: string; readonly reason: string }
  | {
      readonly kind: 'abort';
      readonly changeId: string;
      readonly reason: string;
      readonly withoutProvider?: boolean | undefined;
    }
  /**
   * Asks the participant to commit or abort a prepared change by itself, because the coordinator has been silent for a
   * while. `views` holds the state that each participant reports for the change, if they were asked.
   */
  | {
      readonly kind: 'resolve';
      readonly changeId: string;
      readonly views: readonly ParticipantView[];
    }
  /** Installs a newer config that is known to be committed, from a change in which this instance took no part. */
  | { readonly kind: 'catch-up'; readonly config: ClusterConfig };

export type ParticipantEvent =
  | ParticipantRequest
  | { readonly kind: 'validated'; readonly refusal: Refusal | undefined }
  | { readonly kind: 'lock-stored' }
  | {
      readonly kind: 'decision-read';
      readonly decision: DecisionKind | 'none';
      readonly reason: string;
    }
  /** The provider did not respond, or its response was inconclusive. */
  | { readonly kind: 'decision-failed'; readonly reason: string }
  | { readonly kind: 'remembered' }
  | { readonly kind: 'installed' }
  | { readonly kind: 'released' };

export type ParticipantEffect =
  | {
      readonly kind: 'validate';
      readonly next: ClusterConfig;
      readonly previous: ClusterConfig | undefined;
    }
  | { readonly kind: 'store-lock'; readonly lock: Lock }
  /** Durably replaces the lock with its detached form. */
  | { readonly kind: 'detach-lock'; readonly lock: Lock }
  | { readonly kind: 'read-decision'; readonly changeId: string }
  /**
   * Writes the decision `wish` to the state provider, unless the change already has a decision there. The resulting
   * event reports whichever decision is stored.
   */
  | {
      readonly kind: 'decide';
      readonly changeId: string;
      readonly wish: DecisionKind;
      readonly reason: string;
    }
  | { readonly kind: 'remember'; readonly decisions: readonly KnownDecision[] }
  /** Durably makes this the active config. */
  | { readonly kind: 'install'; readonly from: 'lock' | 'peer'; readonly config: ClusterConfig }
  /** Removes the prepared change from disk, which releases the config lock. */
  | { readonly kind: 'release' }
  | { readonly kind: 'done'; readonly outcome: ParticipantOutcome };

export type ParticipantOutcome =
  | { readonly kind: 'prepare-answer'; readonly answer: PrepareAnswer }
  /**
   * Reports the change's state. `look` is true if this instance may have missed the change's outcome or a newer config.
   * The caller should then check for both soon.
   */
  | { readonly kind: 'state'; readonly state: ChangeState; readonly look: boolean }
  /** The request failed without changing the config lock, and should be retried later. */
  | { readonly kind: 'failed'; readonly reason: string };

export interface ParticipantStep {
  readonly state: ParticipantState;
  readonly effect: ParticipantEffect;
}

export type ParticipantTask =
  | { readonly kind: 'validating'; readonly lock: Lock }
  | { readonly kind: 'storing-lock' | 'detaching'; readonly lock: Lock }
  | {
      readonly kind: 'deciding';
      readonly changeId: string;
      readonly forPrepare: boolean;
      /**
       * True if the config was installed before its commit decision was stored. That happens only when a simulation has
       * disabled `storeBeforeInstall`.
       */
      readonly installedAlready?: boolean;
    }
  | {
      readonly kind: 'remembering';
      readonly decisions: readonly KnownDecision[];
      readonly decision: KnownDecision;
      readonly forPrepare: boolean;
    }
  | {
      readonly kind: 'installing';
      readonly config: ClusterConfig;
      readonly from: 'lock' | 'peer';
      readonly reason: string;
      readonly forPrepare: boolean;
      readonly decideAfter?: boolean;
    }
  | { readonly kind: 'releasing'; readonly changeId: string; readonly forPrepare: boolean };
