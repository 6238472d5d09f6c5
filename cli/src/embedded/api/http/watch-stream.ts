/**
 * Streams a Kubernetes watch over HTTP, as one JSON document per line. If the client gives no resource version, the
 * stream begins with the current objects. BOOKMARK events report the resource version that the stream has reached, so
 * that the client can resume from there after the watch times out.
 */
import type { ServerResponse } from 'node:http';
import { timerMs } from '@tonearm/runtime/internal';
import { ApiError, badRequest, expired } from '../api-error.ts';
import type { JsonObject } from '../json.ts';
import { groupVersion, type KubernetesObject } from '../kubernetes-object.ts';
import type { ServedResource } from '../resources/served-resource.ts';
import type { ObjectStore } from '../store/object-store.ts';
import { type Predicate, parseSelectors } from '../store/selectors.ts';
import { fieldsOf } from '../store/store-operations.ts';
import type { Change } from '../store/watch-hub.ts';
import { type ApiRequest, wantedRepresentation } from './requests.ts';
import { renderObject } from './responses.ts';
import { buildTable } from './tables.ts';

const BOOKMARK_INTERVAL_MS = 60_000;
/**
 * The last BOOKMARK event is sent this long before the watch times out. It gives the client a recent resource version
 * to resume from.
 */
const LAST_BOOKMARK_LEAD_MS = 1000;
const DEFAULT_TIMEOUT_SECONDS = 1800;
/**
 * The limit on output that a client has not read yet. Without it, a stalled client would make events pile up forever.
 */
const UNREAD_BYTES_MAX = 32 * 1024 * 1024;

export interface WatchedCollection {
  readonly resource: ServedResource;
  readonly namespace: string;
  /** The name of the one object to watch. It is empty if the whole collection is watched. */
  readonly name: string;
}

interface Stream {
  readonly request: ApiRequest;
  readonly store: ObjectStore;
  readonly collection: WatchedCollection;
  readonly matches: Predicate;
}

export function streamWatch(
  request: ApiRequest,
  store: ObjectStore,
  collection: WatchedCollection,
): void {
  const { query, response } = request;
  const stream = { request, store, collection, matches: predicateOf(request, collection) };
  const timeoutMs = (positive(query.get('timeoutSeconds')) ?? DEFAULT_TIMEOUT_SECONDS) * 1000;
  response.writeHead(200, {
    'content-type': 'application/json',
    'cache-control': 'no-cache, private',
  });
  response.flushHeaders();
  try {
    const from = sendInitial(stream);
    const subscription = store.watch(collection.resource, from, (change) => {
      sendChange(stream, change);
    });
    const bookmark = (): void => {
      if (query.get('allowWatchBookmarks') === 'true') sendBookmark(stream, {});
    };
    const timers = [
      setInterval(bookmark, BOOKMARK_INTERVAL_MS),
      setTimeout(bookmark, timerMs(timeoutMs - LAST_BOOKMARK_LEAD_MS)),
      setTimeout(() => response.end(), timerMs(timeoutMs)),
    ];
    response.on('close', () => {
      subscription.close();
      for (const timer of timers) clearTimeout(timer);
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    send(response, 'ERROR', error.status());
    response.end();
  }
}

function predicateOf(
  request: ApiRequest,
  { resource, namespace, name }: WatchedCollection,
): Predicate {
  const labelSelector = request.query.get('labelSelector') ?? '';
  const fieldSelector = request.query.get('fieldSelector') ?? '';
  const matches = parseSelectors({ labelSelector, fieldSelector }, fieldsOf(resource));
  return (object) =>
    (namespace === '' || object.metadata.namespace === namespace) &&
    (name === '' || object.metadata.name === name) &&
    matches(object);
}

/**
 * Sends the existing objects if the client asked for them. Returns the resource version after which changes must be
 * streamed.
 */
function sendInitial(stream: Stream): number {
  const { query } = stream.request;
  const version = query.get('resourceVersion') ?? '';
  const sendInitialEvents = query.get('sendInitialEvents');
  if (sendInitialEvents === 'true')
    checkInitialEventsRequest(query, version, stream.store.resourceVersion);
  else if (version !== '' && version !== '0') return parseVersion(version);
  if (sendInitialEvents !== 'false') sendPresent(stream);
  // A special BOOKMARK event tells the client that all existing objects have been sent. Clients ask for it with
  // `sendInitialEvents=true`. A real server also sends it to a watch that gives no resource version, so this does too.
  const wantsMark = sendInitialEvents === 'true' || (sendInitialEvents === null && version === '');
  if (wantsMark && query.get('allowWatchBookmarks') === 'true') {
    sendBookmark(stream, { 'k8s.io/initial-events-end': 'true' });
  }
  return stream.store.resourceVersion;
}

function checkInitialEventsRequest(query: URLSearchParams, version: string, current: number): void {
  if (query.get('resourceVersionMatch') !== 'NotOlderThan') {
    throw badRequest('sendInitialEvents needs resourceVersionMatch=NotOlderThan');
  }
  if (version !== '' && parseVersion(version) > current) {
    throw expired(`Too large resource version: ${version}, current: ${current}`);
  }
}

function sendPresent(stream: Stream): void {
  const { store, collection } = stream;
  const { items } = store.list(collection.resource, { namespace: collection.namespace });
  for (const object of items.filter(stream.matches)) sendObject(stream, 'ADDED', object);
}

/** Sends one change. An object that starts or stops matching the watch's selectors is reported as added or deleted. */
function sendChange(stream: Stream, change: Change): void {
  const { resource } = stream.collection;
  const object = resource.toServed(change.object);
  const before = change.previous === undefined ? undefined : resource.toServed(change.previous);
  const wasSelected = before !== undefined && stream.matches(before);
  const isSelected = change.kind !== 'deleted' && stream.matches(object);
  if (isSelected) sendObject(stream, wasSelected ? 'MODIFIED' : 'ADDED', object);
  else if (wasSelected) sendObject(stream, 'DELETED', object);
}

function sendObject(stream: Stream, type: string, object: KubernetesObject): void {
  const { request, collection, store } = stream;
  send(request.response, type, renderObject(request, collection.resource, object, store.nowMs()));
}

function sendBookmark({ request, store, collection }: Stream, annotations: JsonObject): void {
  const { resource } = collection;
  const metadata: JsonObject = { resourceVersion: String(store.resourceVersion) };
  if (Object.keys(annotations).length > 0) metadata['annotations'] = annotations;
  const apiVersion = groupVersion(resource.group, resource.version);
  const bookmark =
    wantedRepresentation(request) === 'table'
      ? buildTable(resource, [], { nowMs: store.nowMs(), include: 'None', metadata })
      : { kind: resource.kind, apiVersion, metadata: { ...metadata, creationTimestamp: null } };
  send(request.response, 'BOOKMARK', bookmark);
}

function send(response: ServerResponse, type: string, object: unknown): void {
  response.write(`${JSON.stringify({ type, object })}\n`);
  if (response.writableLength > UNREAD_BYTES_MAX) response.destroy();
}

function parseVersion(text: string): number {
  const version = Number(text);
  if (Number.isSafeInteger(version) && version >= 0) return version;
  throw badRequest(`resourceVersion: Invalid value: ${JSON.stringify(text)}: must be a number`);
}

function positive(text: string | null): number | undefined {
  const number = Number(text ?? '');
  return number > 0 ? number : undefined;
}
