/**
 * Shows, exports, restores and erases the rows of one sharding key, from any instance.
 *
 * A restore is one transaction on the key's leader, which commits only if the rows still have the checksum of its dry run.
 * It is never sent again once it may have been applied.
 */

import type { Archive } from '../../backup/archive.ts';
import {
  type ArchivedKeyRequest,
  changesNothing,
  type ExportedKey,
  type KeyErasure,
  type KeyErasureRequest,
  type KeyOverview,
  type KeyRequest,
  type KeyRestore,
  type KeyRestoreRequest,
  type OtherJobs,
} from '../../contract/admin/keys.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { CrudSpace } from '../../crud/core/crud-space.ts';
import { isOwnError } from '../../foundation/app-error.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import {
  isNotJoined,
  type PeerInput,
  type PeerMethod,
  type PeerReply,
} from '../../net/peer-method.ts';
import { PeerError } from '../../net/peers.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { type Lineage, ownerIn, planOwnPast, replaySet } from './archived-key.ts';
import { isNotApplied, isUnknown } from './call-outcomes.ts';
import { KeyReplay, type PastRows } from './core/key-replay.ts';
import { type SpaceRows, toCopy } from './core/key-rows.ts';
import { keyedSpace } from './core/keyed-space.ts';
import { chooseErased } from './erasure/choose-erased.ts';
import { requireNotErased } from './erasure/core/erasure-rows.ts';
import { eraseRemotely } from './erasure/erase-remotely.ts';
import type { KeyEraser } from './erasure/key-eraser.ts';
import { searchOtherBuckets } from './erasure/search-other-buckets.ts';
import {
  byBucket,
  byMeaning,
  type Candidate,
  chooseSpaces,
  groupedBy,
  keyFieldsOf,
  keyInJson,
  type Some,
} from './meanings.ts';
import { type KeyPlace, keyMethods } from './peer-methods.ts';
import { searchJobs } from './search-jobs.ts';

interface Options {
  readonly router: RouterService;
  readonly clock: Clock;
  readonly topology: () => Topology;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  readonly openArchive: (signal: AbortSignal | undefined) => Promise<Archive>;
  readonly lineage: () => Lineage;
  readonly eraser: Pick<KeyEraser, 'erasures' | 'isUpgrading'>;
}

type Measured = Omit<KeyOverview['matches'][number], keyof OtherJobs>;

interface Live {
  readonly signal: AbortSignal | undefined;
  readonly print: ((line: string) => void) | undefined;
}

/** With `mayRead`, the other spaces are treated as if they did not exist. */
type Search = KeyRequest & { readonly mayRead?: (space: string) => boolean };

type GroupSpace = CrudSpace & { readonly group: string };

const CALL_MS = 30_000;
const JOBS_MS = 10_000;
const RETRY_MS = 250;

export class KeyAdmin {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  async show(request: Search): Promise<KeyOverview> {
    const { candidates } = await this.#find(request);
    // The meanings of a key often have the same value, and one search serves them all.
    const searches = new Map<string, Promise<OtherJobs>>();
    const jobsOf = ([space]: Some<Candidate>): Promise<OtherJobs> => {
      const value = [space.group, space.bucketId, ...encode(space.values)].join();
      const search = searches.get(value) ?? this.#findJobs(space);
      searches.set(value, search);
      return search;
    };
    const [matches, jobs] = await Promise.all([
      this.#measure(request, candidates),
      Promise.all(byMeaning(candidates).map(jobsOf)),
    ]);
    return { matches: matches.map((match, at) => ({ ...match, ...(jobs[at] as OtherJobs) })) };
  }

  async export(request: Search): Promise<ExportedKey> {
    const { key } = request;
    const { candidates } = await this.#find(request);
    const spaces = chooseSpaces(candidates, request, await this.#hasRows(request, candidates));
    const time = new Date(this.#options.clock.wallMs()).toISOString();
    if (spaces === undefined)
      return {
        key,
        group: candidates[0].group,
        time,
        copy: toCopy([], []),
        warnings: [`The key ${key} has no rows.`],
      };
    const copy = await this.#retry(() =>
      this.#askOwner(spaces, keyMethods.read, this.#placeOf(key, spaces)),
    );
    return { key, group: spaces[0].group, time, copy, warnings: [] };
  }

  async exportArchived(request: ArchivedKeyRequest, { signal, print }: Live): Promise<ExportedKey> {
    const { openArchive, lineage, clock, eraser } = this.#options;
    const { key } = request;
    const { candidates, all } = await this.#find(request);
    const hasRows = await this.#hasRows(request, candidates);
    const archive = await openArchive(signal);
    const plan = await planOwnPast(archive, lineage(), request);
    const found: (Candidate & { readonly saved: SpaceRows; readonly past: PastRows })[] = [];
    for (const spaces of byBucket(candidates)) {
      const place = this.#placeOf(key, spaces);
      const names = all.flatMap(({ group, definition }) =>
        group === spaces[0].group ? definition.name : [],
      );
      const replay = new KeyReplay(
        spaces,
        names.filter((name) => !place.spaces.includes(name)),
      );
      await replaySet({ archive, set: ownerIn(plan, spaces[0]), clock, print }, replay);
      const past = replay.finish(place, eraser.erasures);
      found.push(
        ...spaces.map((space, at) => ({ ...space, saved: past.spaces[at] as SpaceRows, past })),
      );
    }
    const ofRows = found.flatMap(({ past }) => past.warnings);
    const warnings = [...new Set([...(plan.warnings ?? []), ...ofRows])];
    const chosen = chooseSpaces(found, request, (space) => space.saved.rows > 0 || hasRows(space));
    if (chosen === undefined)
      throw notFound(
        [`The key ${key} has no rows, and had none at ${plan.time}.`, ...warnings].join(' '),
      );
    const copy = toCopy(
      chosen.map(({ saved }) => saved),
      chosen[0].past.migrations,
      chosen[0].past.lastErasure,
    );
    if (request.force !== true) {
      const now = await this.#retry(() =>
        this.#askOwner(chosen, keyMethods.measure, this.#placeOf(key, chosen)),
      );
      requireNotErased(now.erasedMs, copy);
    }
    return { key, group: chosen[0].group, time: plan.time, copy, warnings };
  }

  async restore({
    key,
    group,
    copy,
    expected,
    force = false,
  }: KeyRestoreRequest): Promise<KeyRestore> {
    const { candidates } = await this.#find({
      key,
      group,
      spaces: copy.spaces.map(({ name }) => name),
    });
    const send = (checksum: number | null): Promise<KeyRestore> =>
      this.#askOwner(candidates, keyMethods.restore, {
        ...this.#placeOf(key, candidates),
        copy,
        expected: checksum,
        force,
      });
    if (expected === undefined) return this.#retry(() => send(null));
    try {
      return await this.#retry(() => send(expected), isNotApplied);
    } catch (error) {
      if (!isUnknown(error)) throw error;
      const left = await this.#retry(() => send(null)).catch(() => undefined);
      if (left !== undefined && changesNothing(left)) return { ...left, present: null };
      throw new ClusterError('OUTCOME_UNKNOWN', {
        message:
          "The key's leader did not confirm the restore, which was applied completely or not at all. Run it again to see what differs.",
        cause: error,
      });
    }
  }

  async erase(request: KeyErasureRequest, print: Live['print']): Promise<KeyErasure> {
    const { router, clock, eraser } = this.#options;
    const { key, group, dryRun: isDryRun = false } = request;
    const { candidates } = await this.#find(request);
    const all = request.spaces ? (await this.#find({ key, group })).candidates : candidates;
    const bucketCount = (of: string): number => router.bucketCount(of);
    // A rollout takes longer than the retries, so its error is reported at once.
    const mayRepeat = (error: unknown): boolean =>
      isOwnError(error, 'NOT_READY')
        ? !eraser.isUpgrading
        : isNotApplied(error) || isUnknown(error);
    const retry = <T>(call: () => Promise<T>): Promise<T> => this.#retry(call, mayRepeat);
    const calls = { storages: this.#storages(), bucketCount, retry };
    const matches = await this.#measure(request, all);
    const strays = await searchOtherBuckets(candidates, {
      ...calls,
      readPage: (uuid, { name: space, group: of }, after) =>
        this.#ask(
          uuid,
          keyMethods.otherBuckets,
          { key, bucketCount: bucketCount(of), space, after },
          CALL_MS,
        ),
    });
    const { spaces, otherBuckets, warnings } = chooseErased(candidates, request, matches, strays);
    const place = { ...this.#placeOf(key, spaces), unrecorded: request.unrecorded ?? null };
    const erased = await eraseRemotely(
      { spaces, otherBuckets, isDryRun },
      {
        ...{ ...calls, clock, print },
        search: (uuid, wanted) =>
          this.#ask(uuid, keyMethods.blockingJobs, { ...wanted, timeoutMs: CALL_MS }, CALL_MS),
        erase: (part) => {
          const bucket = { ...spaces[0], bucketId: part.otherBucket ?? place.bucketId };
          return this.#askOwner([bucket], keyMethods.erase, { ...place, ...part });
        },
      },
    );
    return { key, group: spaces[0].group, ...erased, warnings: [...warnings, ...erased.warnings] };
  }

  /** Returns the spaces in which the key can have rows, and all sharded spaces. */
  async #find({
    key,
    group,
    spaces,
    mayRead,
  }: Search): Promise<{ candidates: Some<Candidate>; all: readonly GroupSpace[] }> {
    const { router } = this.#options;
    if (group !== undefined) requireBuckets(router, group);
    const listed = await this.#retry(() => this.#listSpaces(group));
    const all = listed.filter(({ definition }) => mayRead?.(definition.name) !== false);
    if (all.length === 0 && listed.length > 0)
      throw new ClusterError('FORBIDDEN', {
        message: 'Your grants let you read no sharded space.',
      });
    const candidates = all.flatMap((space) => {
      const keyed = keyedSpace(space, { key, bucketCount: router.bucketCount(space.group) });
      return keyed && spaces?.includes(keyed.name) !== false
        ? { ...keyed, group: space.group }
        : [];
    });
    const missing = spaces?.find((name) => !candidates.some((one) => one.name === name));
    const [first, ...rest] = candidates;
    if (first !== undefined && missing === undefined) return { candidates: [first, ...rest], all };
    const known = all.map(
      ({ definition, sharding }) => `${definition.name} (${sharding.key.join(', ')})`,
    );
    throw new ClusterError('NOT_FOUND', {
      field: missing === undefined ? 'key' : 'spaces',
      message: `There is no sharded space ${missing === undefined ? '' : `"${missing}" `}whose sharding key can be ${key}. The sharded spaces ${all.length < listed.length ? 'that your grants let you read ' : ''}are: ${known.join(', ') || 'none'}.`,
    });
  }

  /** One replica set of each group must respond, so the outage of one that does not store the key is no obstacle. */
  async #listSpaces(only: string | undefined): Promise<GroupSpace[]> {
    const storages = this.#storages().filter(({ group }) => group === (only ?? group));
    const groups = groupedBy(storages, ({ group }) => [group]).map(async (sets) => {
      const asked = sets.map(({ uuid }) => this.#ask(uuid, keyMethods.spaces, {}));
      const spaces = (await Promise.allSettled(asked)).flatMap((one) =>
        one.status === 'fulfilled' ? one.value : [],
      );
      if (spaces.length === 0) await Promise.all(asked);
      return groupedBy(spaces, ({ definition }) => [definition.name]).map(([space]) => ({
        ...space,
        group: sets[0].group,
      }));
    });
    return (await Promise.all(groups))
      .flat()
      .filter(({ definition }) => !isOwnSpace(definition.name))
      .sort((a, b) => a.definition.name.localeCompare(b.definition.name, 'en'));
  }

  #storages(): readonly { readonly uuid: string; readonly group: string }[] {
    const { topology, storesBuckets } = this.#options;
    return Object.entries(topology().replicasets).flatMap(
      ([uuid, { roles, vshard_group: group }]) => (storesBuckets(roles) ? { uuid, group } : []),
    );
  }

  #findJobs({ group, bucketId, values }: Candidate): Promise<OtherJobs> {
    const { router, clock } = this.#options;
    const wanted = {
      group,
      bucketId,
      values: encode(values),
      timeoutMs: JOBS_MS,
      wantsCover: true,
    };
    return searchJobs({
      storages: this.#storages(),
      bucketCount: (of) => router.bucketCount(of),
      nameOf: (uuid) => router.nameOf(uuid),
      ask: ({ uuid, group: askedGroup }) =>
        router.ask(uuid, keyMethods.jobs, { ...wanted, askedGroup }, JOBS_MS),
      pause: () => clock.sleep(RETRY_MS),
    });
  }

  #measure({ key }: KeyRequest, candidates: readonly Candidate[]): Promise<Measured[]> {
    const { router } = this.#options;
    const matches = byMeaning(candidates).map(async (spaces) => {
      const { sizes, pendingJobs, lock } = await this.#retry(() =>
        this.#askOwner(spaces, keyMethods.measure, this.#placeOf(key, spaces)),
      );
      const [first] = spaces;
      const { group, bucketId } = first;
      return {
        key: keyInJson(first),
        group,
        bucketId,
        replicaSet: router.nameOf(router.ownerOf(bucketId, group) ?? ''),
        pendingJobs,
        ...(lock && { lock }),
        shardingKey: keyFieldsOf(first),
        spaces: sizes.map(({ erasedMs, ...size }, at) => ({
          ...size,
          ...(erasedMs !== undefined && { erasedAt: new Date(erasedMs).toISOString() }),
          shardingKey: keyFieldsOf(spaces[at] ?? first),
        })),
      };
    });
    return Promise.all(matches);
  }

  async #hasRows(
    request: KeyRequest,
    candidates: readonly Candidate[],
  ): Promise<(space: Candidate) => boolean> {
    const matches = await this.#measure(request, candidates);
    return (space) =>
      matches.some(
        ({ group, spaces }) =>
          group === space.group && spaces.some(({ name, rows }) => name === space.name && rows > 0),
      );
  }

  #placeOf(key: string, spaces: Some<Candidate>): KeyPlace {
    const [{ group, bucketId }] = spaces;
    const bucketCount = this.#options.router.bucketCount(group);
    return { key, bucketId, bucketCount, spaces: spaces.map(({ name }) => name) };
  }

  async #askOwner<M extends PeerMethod>(
    [{ group, bucketId }]: Some<Candidate>,
    method: M,
    body: PeerInput<M>,
  ): Promise<PeerReply<M>> {
    const { router } = this.#options;
    try {
      const owner = router.ownerOf(bucketId, group);
      if (owner !== undefined) return await this.#ask(owner, method, body, CALL_MS);
      throw new ClusterError('WRONG_BUCKET', {
        message: `No replica set has reported that it has bucket ${bucketId}.`,
      });
    } catch (error) {
      if (isNotApplied(error)) router.routes.doubt(group);
      throw error;
    }
  }

  #ask<M extends PeerMethod>(
    uuid: string,
    method: M,
    body: PeerInput<M>,
    timeoutMs?: number,
  ): Promise<PeerReply<M>> {
    const { router } = this.#options;
    return router.ask(uuid, method, body, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof ClusterError) || error.code !== 'NOT_FOUND') throw error;
      const message = isNotJoined(error)
        ? error.message
        : `The leader of ${router.nameOf(uuid)} runs Tonearm 0.6.0. Try again after the rollout.`;
      throw new ClusterError('NOT_READY', { message });
    });
  }

  async #retry<T>(
    call: () => Promise<T>,
    mayRepeat = (error: unknown): boolean => isNotApplied(error) || isUnknown(error),
  ): Promise<T> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + CALL_MS;
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!mayRepeat(error)) throw error;
        await clock.sleep(RETRY_MS);
        if (clock.monotonicMs() < endMs) continue;
        throw error instanceof PeerError
          ? new ClusterError('NO_LEADER', {
              message: `A leader does not respond: ${error.message}`,
            })
          : error;
      }
    }
  }
}

function notFound(message: string): ClusterError {
  return new ClusterError('NOT_FOUND', { field: 'key', message });
}
