/** An HTTP client for the admin API of instances. All instances share its connection pools. */

import { NONCE_HEADER, raise, timerMs } from '@tonearm/runtime/internal';
import {
  type AdminRequest,
  adminRequest,
  type BackupJob,
  type ChangeState,
  type ClusterConfig,
  type DestinationSurvey,
  type DestinationSurveyRequest,
  errorBodySchema,
  type FinishRequest,
  type InstanceStatus,
  type OperatorStatus,
  type PrepareAnswer,
  type PrepareRequest,
  type RestorePlan,
  type RestorePlanRequest,
  type RestoreProgress,
  type RestoreRequest,
  type SetRestore,
  type SetRestoreRequest,
  type SpacesOverview,
} from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import type { KnownRole } from '../core/snapshot.ts';
import {
  type AccessRegistry,
  type AdminApi,
  AdminApiError,
  type AdminTarget,
  type Promotion,
} from '../ports/admin-api.ts';
import type { BackupApi } from '../ports/backup-api.ts';
import type { TlsAccess } from '../ports/certificates.ts';
import type { OperatorTokens } from './operator-tokens.ts';
import { openPodTransport, type PodResponse, type PodTransport } from './pod-transport.ts';

/** The status timeout is short because the operator polls many instances. A slower one counts as unresponsive. */
const STATUS_TIMEOUT_MS = 2000;
/** The default timeout. It allows for slow calls such as preparing a config change, which validates and syncs files. */
const ACTION_TIMEOUT_MS = 10_000;
/** This is longer than the leader's own timeout for a switchover, so that the operator learns the outcome. */
const PROMOTE_TIMEOUT_MS = 20_000;
/** The timeout of calls in which the instance reads from the backup destination, with retries. */
const DESTINATION_TIMEOUT_MS = 60_000;

interface Call<T> extends AdminRequest<T> {
  readonly timeoutMs: number;
}

interface Reply extends PodResponse {
  /** Whether the instance has rejected the time of a token. */
  readonly isSkewed?: boolean;
}

const SKEW = "Its clock differs from the operator's: synchronize the nodes' clocks with NTP.";

/**
 * The number of the operator's signing keys that the client keeps, newest first. A new public key reaches the pods only
 * after a delay, and until then an instance accepts only tokens signed with an older key. After several quick
 * rotations, an instance can be more than one key behind.
 */
const SIGNERS_KEPT = 3;

export class HttpAdminApi implements AdminApi, BackupApi, AccessRegistry {
  /** The token signers for the operator's current and previous keys, newest first. */
  #signers: readonly OperatorTokens[];
  readonly #transport: PodTransport;
  readonly #access = new Map<string, TlsAccess>();
  readonly #encoded = new WeakMap<object, Uint8Array>();

  constructor(tokens: OperatorTokens, transport: PodTransport = openPodTransport()) {
    this.#transport = transport;
    this.#signers = [tokens];
  }

  /** Signs later calls with a new key. An instance that does not know that key yet is called with an earlier one. */
  signWith(tokens: OperatorTokens): void {
    this.#signers = [tokens, ...this.#signers].slice(0, SIGNERS_KEPT);
  }

  setAccess(cluster: string, access: TlsAccess | undefined): void {
    if (access === undefined) this.#access.delete(cluster);
    else this.#access.set(cluster, access);
  }

  async close(): Promise<void> {
    await this.#transport.close();
  }

  async status(target: AdminTarget, of?: string): Promise<InstanceStatus> {
    // The gossip membership list is left out, because every instance's response would otherwise list all instances.
    const query = { extended: true, membership: false, ...(of && { of }) };
    const call = { ...adminRequest('getStatus', query), timeoutMs: STATUS_TIMEOUT_MS };
    const reply = await this.#exchange(target, call);
    const status = this.#read(target, call, reply);
    if (reply.isSkewed !== true || of !== undefined) return status;
    const skew = raise('critical', 'operator-clock-differs', SKEW);
    return { ...status, issues: [...status.issues, skew] };
  }

  async roles(target: AdminTarget): Promise<readonly KnownRole[]> {
    return (await this.#call(target, adminRequest('listRoles'), STATUS_TIMEOUT_MS)).roles;
  }

  spaces(target: AdminTarget): Promise<SpacesOverview> {
    return this.#call(target, adminRequest('listSpaces'));
  }

  config(target: AdminTarget): Promise<ClusterConfig> {
    // Secrets are requested unmasked, because the next config is built from this one and must keep its passwords.
    return this.#call(target, adminRequest('getClusterConfig', { secrets: 'shown' }));
  }

  prepare(target: AdminTarget, body: PrepareRequest): Promise<PrepareAnswer> {
    return this.#call(target, adminRequest('prepareChange', body));
  }

  commit(target: AdminTarget, body: FinishRequest): Promise<ChangeState> {
    return this.#call(target, adminRequest('commitChange', body));
  }

  abort(target: AdminTarget, body: FinishRequest): Promise<ChangeState> {
    return this.#call(target, adminRequest('abortChange', body));
  }

  changeState(target: AdminTarget, changeId: string): Promise<ChangeState> {
    return this.#call(target, adminRequest('getChange', changeId), STATUS_TIMEOUT_MS);
  }

  promote(target: AdminTarget, body: Promotion): Promise<void> {
    return this.#tell(target, adminRequest('promote', body), PROMOTE_TIMEOUT_MS);
  }

  expelled(target: AdminTarget, config: ClusterConfig): Promise<void> {
    return this.#tell(target, adminRequest('notifyExpelled', { config }));
  }

  startBackup(target: AdminTarget, id: string): Promise<BackupJob> {
    return this.#call(target, adminRequest('startBackup', { id }));
  }

  backup(target: AdminTarget, id: string): Promise<BackupJob> {
    return this.#call(target, adminRequest('getBackup', id));
  }

  surveyDestination(
    target: AdminTarget,
    body: DestinationSurveyRequest,
  ): Promise<DestinationSurvey> {
    return this.#call(target, adminRequest('surveyDestination', body), DESTINATION_TIMEOUT_MS);
  }

  planRestore(target: AdminTarget, body: RestorePlanRequest): Promise<RestorePlan> {
    return this.#call(target, adminRequest('planRestore', body), DESTINATION_TIMEOUT_MS);
  }

  startRestore(target: AdminTarget, body: RestoreRequest): Promise<void> {
    return this.#tell(target, adminRequest('startRestore', body));
  }

  restoreProgress(target: AdminTarget): Promise<RestoreProgress> {
    return this.#call(target, adminRequest('getRestore'), STATUS_TIMEOUT_MS);
  }

  restoreSets(target: AdminTarget, body: SetRestoreRequest): Promise<SetRestore> {
    return this.#call(target, adminRequest('restoreReplicaSets', body), DESTINATION_TIMEOUT_MS);
  }

  publishStatus(target: AdminTarget, body: OperatorStatus): Promise<void> {
    return this.#tell(target, adminRequest('reportOperatorStatus', body));
  }

  /** Makes a call without validating the response body, whose shape may differ between runtime versions. */
  async #tell(target: AdminTarget, sent: AdminRequest<unknown>, timeoutMs?: number): Promise<void> {
    await this.#call(target, { ...sent, answer: z.unknown() }, timeoutMs);
  }

  async #call<T>(
    target: AdminTarget,
    sent: AdminRequest<T>,
    timeoutMs = ACTION_TIMEOUT_MS,
  ): Promise<T> {
    const call = { ...sent, timeoutMs };
    return this.#read(target, call, await this.#exchange(target, call));
  }

  #read<T>(target: AdminTarget, call: Call<T>, { status, text, isSkewed }: Reply): T {
    if (status === 401 && isSkewed === true) throw new AdminApiError('CLOCK_SKEW', SKEW);
    const body = parseJson(text);
    if (status >= 300) throw refusalOf(target, status, body);
    const answer = call.answer.safeParse(body);
    if (answer.success) return answer.data;
    throw new AdminApiError(
      'ANSWER_INVALID',
      `${target.address} returned an unexpected response to ${call.path}: ${z.prettifyError(answer.error)}`,
    );
  }

  /** Returns the body as JSON bytes. The result is cached, because the same large config is sent to every instance. */
  #encode(body: object): Uint8Array {
    const bytes = this.#encoded.get(body) ?? Buffer.from(JSON.stringify(body));
    this.#encoded.set(body, bytes);
    return bytes;
  }

  async #exchange<T>(target: AdminTarget, call: Call<T>): Promise<Reply> {
    let reply: Reply = { status: 401, text: '' };
    try {
      for (const signer of this.#signers) {
        reply = await this.#authenticate(target, call, signer);
        if (reply.status !== 401) break;
      }
      return reply;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new AdminApiError(
        'UNREACHABLE',
        `${target.address} does not respond: ${reason}`,
        error,
      );
    }
  }

  /** A token is never dated by an instance's clock, because it would then become valid for others at that time. */
  async #authenticate<T>(
    target: AdminTarget,
    call: Call<T>,
    signer: OperatorTokens,
  ): Promise<Reply> {
    const reply = await this.#reach(target, call, signer.tokenFor(target));
    const nonce = reply.headers?.[NONCE_HEADER];
    if (reply.status !== 401) return { ...reply, isSkewed: nonce !== undefined };
    if (typeof nonce !== 'string') return reply;
    return {
      ...(await this.#reach(target, call, signer.tokenWith(target, nonce))),
      isSkewed: true,
    };
  }

  async #reach<T>(target: AdminTarget, call: Call<T>, token: string): Promise<PodResponse> {
    const access = this.#access.get(target.cluster);
    if (access === undefined && target.needsTls === true)
      throw new Error("the operator has not read the cluster's certificates yet");
    const scheme = access === undefined ? 'http' : 'https';
    return this.#transport.send(`${scheme}://${target.address}${call.path}`, {
      tls: access,
      method: call.method,
      headers: {
        ...call.headers,
        authorization: `Bearer ${token}`,
        accept: 'application/json',
        ...(call.body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      body: call.body === undefined ? undefined : this.#encode(call.body),
      signal: AbortSignal.timeout(timerMs(call.timeoutMs)),
    });
  }
}

function refusalOf({ address }: AdminTarget, status: number, body: unknown): AdminApiError {
  const refusal = errorBodySchema.safeParse(body);
  if (!refusal.success)
    return new AdminApiError('ANSWER_INVALID', `${address} responded with status ${status}`);
  return new AdminApiError(refusal.data.code, refusal.data.message);
}

function parseJson(text: string): unknown {
  if (text === '') return undefined;
  try {
    return JSON.parse(text);
  } catch {
    // The body is not JSON, so it did not come from an instance. The caller's schema check reports that.
    return text;
  }
}
