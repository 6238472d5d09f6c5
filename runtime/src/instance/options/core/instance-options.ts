/**
 * The options of an instance: a table of their names, types and defaults, and the checks that involve several options.
 *
 * An option that is not in the table belongs to the application.
 */

import { looksLikeKey } from '../../../backup/core/key-file.ts';
import {
  effectiveMemoryLimit,
  ROW_MEMORY_MIN_BYTES,
  rowMemoryFor,
} from '../../../contract/capacity/memory-limit.ts';
import { hostPortSchema, uuidSchema } from '../../../contract/cluster-config.ts';
import type { GuestAccess } from '../../../contract/identity.ts';
import { type TlsMode, tlsClientModes, tlsModes } from '../../../contract/security/tls.ts';
import { MEMORY_BYTES_MAX } from '../../../storage/core/memory/allocation/memory-budget.ts';
import { castOption, OptionError, type OptionType } from './cast-option.ts';
import { normalizeOptionName, type OptionValue } from './parse-options.ts';
import { readTrustedProxies } from './trusted-proxies.ts';

interface OptionDefinition {
  readonly type: OptionType;
  readonly default: string | number | boolean;
  /** The text for `docs/reference/options.md`, which `npm run generate` writes. */
  readonly description: string;
}

export const optionDefinitions = {
  workdir: {
    type: 'string',
    default: '.',
    description: 'Directory for data and config. Created if missing.',
  },
  advertise_uri: {
    type: 'string',
    default: '',
    description: 'Address at which peers reach this instance: `HOST:PORT`, `HOST:` or `PORT`.',
  },
  advertise_host: {
    type: 'string',
    default: '',
    description: 'Host to advertise if `advertise_uri` has none. Falls back to `localhost`.',
  },
  port: {
    type: 'number',
    default: 3301,
    description:
      'Binary protocol (TCP) and gossip (UDP) port, if `advertise_uri` has none. An instance named `…_N` uses 3300+N.',
  },
  http_enabled: {
    type: 'boolean',
    default: true,
    description: 'Must be true, because peers and the operator need HTTP.',
  },
  http_host: {
    type: 'string',
    default: '0.0.0.0',
    description:
      'Address that all ports bind to. The default is `::` on a host with routable IPv6, and loopback with the default cookie.',
  },
  http_port: {
    type: 'number',
    default: 8081,
    description: 'HTTP port. For an instance named `…_N` the default is 8080+N.',
  },
  cluster_cookie: {
    type: 'string',
    default: 'secret-cluster-cookie',
    description:
      'Shared secret that authenticates peers, and the password of `admin`. The default allows only loopback addresses.',
  },
  cluster_cookie_file: {
    type: 'string',
    default: '',
    description:
      'File that contains the cookie. Overrides `cluster_cookie`. Editing it rotates the cookie without a restart.',
  },
  operator_keys_file: {
    type: 'string',
    default: '',
    description: 'File of PEM public keys whose tokens the admin API accepts.',
  },
  backup_key_file: {
    type: 'string',
    default: '',
    description: 'File of keys that [encrypt backups](../guides/backup.md#encryption).',
  },
  restore_key_file: {
    type: 'string',
    default: '',
    description: 'File of more keys, for reading backups.',
  },
  tls_dir: {
    type: 'string',
    default: '',
    description:
      'Directory with `ca.crt`, `tls.crt` and `tls.key`, which turns [TLS](../guides/tls.md) on. Changed files are used without a restart.',
  },
  tls_mode: {
    type: 'string',
    default: 'require',
    description: 'With `tls_dir`, how peers use TLS: `off`, `accept`, `prefer` or `require`.',
  },
  tls_clients: {
    type: 'string',
    default: 'optional',
    description: 'With `tls_dir`, whether TLS is `optional` or `required` for clients.',
  },
  tls_peer_name: {
    type: 'string',
    default: '',
    description:
      "DNS name that the certificate of every peer must have. Without it, a server's certificate must name its host, and any client certificate of the CA is a peer's.",
  },
  tls_port: {
    type: 'number',
    default: 0,
    description:
      'With `tls_dir`, a second binary protocol port on which Tarantool connectors begin with TLS. 0 opens none.',
  },
  cluster_uuid: {
    type: 'string',
    default: '',
    description:
      'UUID of the cluster. Set by the operator. Defaults to the one in `workdir`, and for a new instance to one derived from the cookie.',
  },
  cluster_name: {
    type: 'string',
    default: '',
    description: 'Name of the cluster. Set by the operator.',
  },
  replica_set_uuid: {
    type: 'string',
    default: '',
    description: 'UUID of the replica set. Set by the operator.',
  },
  replica_set_name: {
    type: 'string',
    default: '',
    description: 'Name of the replica set. Set by the operator.',
  },
  instance_name: {
    type: 'string',
    default: '',
    description: 'Name of this instance. Selects its section of `instances.yml`.',
  },
  app_name: {
    type: 'string',
    default: '',
    description: 'Name of the application, in `instances.yml` and in logs.',
  },
  alias: {
    type: 'string',
    default: '',
    description: 'Display name. Falls back to `instance_name`.',
  },
  cfg: {
    type: 'string',
    default: '',
    description: 'Path of `instances.yml`, or of a directory of such files.',
  },
  wal_mode: {
    type: 'string',
    default: 'fsync',
    description:
      'With `fsync`, a write is on disk before it is acknowledged. With `write`, which suits caches, a power cut can lose the last three seconds.',
  },
  ack_polling: {
    type: 'boolean',
    default: true,
    description:
      'Let a leader with at least two cores [poll](../internals/decisions/0059-polling.md) for followers that acknowledge within 0.2 ms. `false` saves CPU time, but slows lone writes.',
  },
  memory_limit: {
    type: 'number',
    default: 0,
    description:
      "Memory limit of the whole instance, in bytes. The cgroup's limit applies if it is lower, or if this is 0. The operator sets it from `resources.limits.memory`.",
  },
  memtx_memory: {
    type: 'number',
    default: 268_435_456,
    description:
      'Memory limit for rows and indexes, in bytes. At least 32 MiB, and at most 64 GiB are used. Under a `memory_limit`, the default follows that limit.',
  },
  guest_access: {
    type: 'string',
    default: 'none',
    description:
      'What unauthenticated binary protocol connections may do: `none`, `read` or `write`.',
  },
  expose_errors: {
    type: 'boolean',
    default: false,
    description:
      'For development: send callers the message of an unexpected error, instead of a [reference to the log](../guides/security.md#error-messages).',
  },
  audit_key_hashes: {
    type: 'boolean',
    default: false,
    description:
      'Record a keyed hash of the sharding key in the [audit log](../guides/security.md#the-audit-log).',
  },
  trusted_proxies: {
    type: 'string',
    default: '',
    description:
      'Comma-separated IP addresses or CIDR ranges of reverse proxies. For their requests, `request.ip`, login throttling and the audit log use the address in `X-Forwarded-For`.',
  },
  connections_limit: {
    type: 'number',
    default: 10_000,
    description: 'Maximum number of binary protocol connections, including those from peers.',
  },
  watch_limit: {
    type: 'number',
    default: 20_000,
    description: 'Maximum number of [watches](live-queries.md#limits) on this instance.',
  },
  watch_memory: {
    type: 'number',
    default: 64 * 1024 * 1024,
    description:
      'The memory for the inputs and results of [watches](live-queries.md#limits) on this instance, in bytes.',
  },
  callro_writes: {
    type: 'boolean',
    default: false,
    description: 'Must be false, because a retry would repeat a write in a read call.',
  },
  function_time_limit: {
    type: 'number',
    default: 0,
    description:
      'The CPU time that one run of a function may take, in seconds. 0 stops it only before it [costs the leadership or the deadline](functions.md#budgets).',
  },
  function_write_limit: {
    type: 'number',
    default: 0,
    description:
      'The bytes that one run of a mutation may write. 0 means as many as fit in the memory limit.',
  },
  function_memory_limit: {
    type: 'number',
    default: 0,
    description:
      'The bytes of memory that one run of a function may take. 0 means 70% of the JavaScript heap limit.',
  },
  function_result_limit: {
    type: 'number',
    default: 0,
    description:
      'The size of the result of a function, in bytes. 0 means the maximum: 16 MiB for a mutation, and 64 MiB for a query.',
  },
  receipt_memory: {
    type: 'number',
    default: 0,
    description:
      'The part of `memtx_memory` that the [receipts of mutations](functions.md#receipts) may use, in bytes. 0 means a quarter, and lets idempotency keys also use memory that is free.',
  },
  idempotency_key_ttl: {
    type: 'number',
    default: 86_400,
    description:
      'How long the outcome of a call with an [idempotency key](functions.md#idempotency-keys) is kept, in seconds.',
  },
  console_sock: {
    type: 'string',
    default: 'console.sock',
    description:
      'Owner-only Unix socket for the [console](../guides/connecting.md#the-console) and the admin API, relative to `workdir`. Empty disables it.',
  },
  console_remote: {
    type: 'boolean',
    default: false,
    description: 'Let admins open the console over the HTTP port.',
  },
  webui_prefix: {
    type: 'string',
    default: '',
    description:
      'A path such as `/db` under which `/admin` is served too, for an [ingress that does not strip it](../guides/web-ui.md#behind-an-ingress).',
  },
  webui_blacklist: {
    type: 'string',
    default: '',
    description: '[Web UI pages to hide](../guides/web-ui.md#hide-pages), separated by commas.',
  },
  otel_tracing: {
    type: 'boolean',
    default: false,
    description:
      'Create [OpenTelemetry spans](../guides/monitoring.md#tracing) for requests. The application provides the SDK.',
  },
  roles_reload_allowed: {
    type: 'boolean',
    default: false,
    description:
      'Allow [reloading roles](../guides/developing.md#reloading-roles) without a restart. `tonearm up` sets it.',
  },
  checkpoint_interval: {
    type: 'number',
    default: 3600,
    description:
      'Seconds between snapshots, if anything was written. 0 disables periodic snapshots.',
  },
  checkpoint_count: { type: 'number', default: 2, description: 'Number of snapshots to keep.' },
  checkpoint_wal_threshold: {
    type: 'number',
    default: 268_435_456,
    description:
      'Bytes of WAL since the last snapshot that trigger a new one. At least 1 MiB. Unless you set it, it [grows with the data](../guides/sizing.md#disk).',
  },
  wal_segment_size: {
    type: 'number',
    default: 16_777_216,
    description:
      'Bytes after which a new WAL file begins, and the size of the WAL cache. The WAL is trimmed by whole files. At least 4 KiB. At most 16 MiB are used, or 4 MiB under a low memory limit.',
  },
  log_level: {
    type: 'string',
    default: 'info',
    description:
      "`debug`, `info`, `warn`, `error` or `silent`, or one of Tarantool's numbers 1 to 7.",
  },
} as const satisfies Record<string, OptionDefinition>;

export type OptionName = keyof typeof optionDefinitions;

export interface InstanceOptions {
  readonly workdir: string;
  readonly instanceName: string;
  readonly appName: string;
  readonly alias: string;
  readonly uri: string;
  readonly httpHost: string;
  readonly httpPort: number;
  readonly httpUri: string;
  readonly clusterCookie: string;
  /**
   * Additional cookies that are accepted during a rotation. They come from the lines after the first in the cookie
   * file.
   */
  readonly otherCookies: readonly string[];
  readonly clusterCookieFile: string;
  readonly operatorKeysFile: string;
  readonly backupKeyFile: string;
  readonly restoreKeyFile: string;
  /** Undefined if `tls_dir` is not set. */
  readonly tls: TlsOptions | undefined;
  readonly clusterUuid: string;
  readonly clusterName: string;
  readonly replicaSetUuid: string;
  readonly replicaSetName: string;
  readonly logMode: 'write' | 'fsync';
  readonly ackPolling: boolean;
  /** The memory limit of the whole instance, or Infinity if there is none. */
  readonly memoryLimitBytes: number;
  readonly memoryBytes: number;
  readonly guestAccess: GuestAccess;
  readonly exposesErrors: boolean;
  readonly trustedProxies: readonly string[];
  readonly connectionsLimit: number;
  readonly watchLimits: { readonly watches: number; readonly bytes: number };
  /** The application's limits on one run of a function. A limit that is not set is absent. */
  readonly functionBudget: Readonly<
    Partial<Record<'timeMs' | 'writtenBytes' | 'memoryBytes' | 'resultBytes', number>>
  >;
  readonly receipts: {
    readonly bytes: number;
    readonly keysUseFreeMemory: boolean;
    readonly idempotencyKeyTtlMs: number;
  };
  readonly consoleSocket: string;
  readonly consoleRemote: boolean;
  readonly auditKeyHashes: boolean;
  readonly webUi: { readonly prefix: string; readonly hiddenPages: readonly string[] };
  readonly otelTracing: boolean;
  readonly rolesReloadAllowed: boolean;
  readonly snapshots: {
    readonly intervalMs: number;
    readonly count: number;
    readonly logBytes: number;
    readonly scalesLogBytes: boolean;
    readonly segmentBytes: number;
  };
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error' | 'silent';
}

interface TlsOptions {
  readonly dir: string;
  readonly mode: TlsMode;
  readonly clients: (typeof tlsClientModes)[number];
  readonly peerName: string;
  /** The extra binary protocol port for TLS, or 0 if there is none. */
  readonly port: number;
}

const COOKIE_BYTES_MAX = 256;

/** Returns why a cluster cookie is invalid, or undefined if it is valid. The rules are the same as in Cartridge. */
export function validateCookie(cookie: string): string | undefined {
  if (cookie === '') return 'must not be empty';
  if (cookie.length > COOKIE_BYTES_MAX) return `must have at most ${COOKIE_BYTES_MAX} bytes`;
  return /^[A-Za-z0-9_.~-]+$/.test(cookie)
    ? undefined
    : 'may only contain letters, digits and the characters _ . ~ -';
}

/** The facts about the machine that some defaults depend on. */
export interface Machine {
  /** The cgroup's memory limit, or 0 if there is none. */
  readonly cgroupMemoryBytes: number;
  readonly hasIpv6: boolean;
}

const PLAIN_MACHINE: Machine = { cgroupMemoryBytes: 0, hasIpv6: false };

export function buildInstanceOptions(
  given: ReadonlyMap<string, OptionValue>,
  machine = PLAIN_MACHINE,
): InstanceOptions {
  const read = reader(given);
  const memoryLimitBytes = effectiveMemoryLimit(
    readAtLeast(read, 'memory_limit', 0),
    machine.cgroupMemoryBytes,
  );
  const instanceName = read.text('instance_name');
  const number = /_(\d{1,4})$/.exec(instanceName)?.[1];
  const httpPort = readPort(
    'http_port',
    given.has('http_port') || number === undefined
      ? read.number('http_port')
      : 8080 + Number(number),
  );
  if (!read.flag('http_enabled')) {
    throw new OptionError(
      'http_enabled',
      'option "http_enabled" must be true: peers and the operator reach an instance over HTTP. ' +
        'To keep others out, give "http_host" an address that only they can reach',
    );
  }
  rejectCallroWrites(read);
  const uri = buildAdvertiseUri(read, number);
  const cookie = readCookie(read);
  return {
    workdir: read.text('workdir'),
    instanceName: instanceName === '' ? 'instance' : instanceName,
    appName: read.text('app_name'),
    alias: read.text('alias') || instanceName || 'instance',
    uri,
    httpHost: machine.hasIpv6 && !given.has('http_host') ? '::' : read.text('http_host'),
    httpPort,
    httpUri: `${uri.slice(0, uri.lastIndexOf(':'))}:${httpPort}`,
    clusterCookie: cookie,
    otherCookies: [],
    clusterCookieFile: read.text('cluster_cookie_file'),
    operatorKeysFile: read.text('operator_keys_file'),
    backupKeyFile: readKeyPath(read, 'backup_key_file'),
    restoreKeyFile: readKeyPath(read, 'restore_key_file'),
    tls: readTls(read),
    clusterUuid: readUuid('cluster_uuid', read.text('cluster_uuid')),
    clusterName: read.text('cluster_name'),
    replicaSetUuid: readUuid('replica_set_uuid', read.text('replica_set_uuid')),
    replicaSetName: read.text('replica_set_name'),
    logMode: readOneOf('wal_mode', read.text('wal_mode'), ['write', 'fsync']),
    ackPolling: read.flag('ack_polling'),
    memoryLimitBytes,
    memoryBytes: readRowMemory(given, memoryLimitBytes),
    guestAccess: readOneOf('guest_access', read.text('guest_access'), ['none', 'read', 'write']),
    exposesErrors: read.flag('expose_errors'),
    trustedProxies: readTrustedProxies(read.text('trusted_proxies')),
    connectionsLimit: readAtLeast(read, 'connections_limit', 1),
    watchLimits: {
      watches: readAtLeast(read, 'watch_limit', 0),
      bytes: readAtLeast(read, 'watch_memory', 0),
    },
    functionBudget: readFunctionBudget(read),
    receipts: readReceipts(read, readRowMemory(given, memoryLimitBytes)),
    consoleSocket: read.text('console_sock'),
    consoleRemote: read.flag('console_remote'),
    auditKeyHashes: read.flag('audit_key_hashes'),
    webUi: {
      prefix: readPrefix(read.text('webui_prefix')),
      hiddenPages: read.text('webui_blacklist').match(/[^,\s/][^,\s]*/g) ?? [],
    },
    otelTracing: read.flag('otel_tracing'),
    rolesReloadAllowed: read.flag('roles_reload_allowed'),
    snapshots: {
      intervalMs: 1000 * readAtLeast(read, 'checkpoint_interval', 0),
      count: readAtLeast(read, 'checkpoint_count', 1),
      logBytes: readAtLeast(read, 'checkpoint_wal_threshold', 1024 * 1024),
      scalesLogBytes: !given.has('checkpoint_wal_threshold'),
      segmentBytes: readAtLeast(read, 'wal_segment_size', 4096),
    },
    logLevel: readOneOf('log_level', logLevelName(read.text('log_level')), [
      'debug',
      'info',
      'warn',
      'error',
      'silent',
    ]),
  };
}

export function isInstanceOption(name: string): boolean {
  return Object.hasOwn(optionDefinitions, name);
}

/** Returns whether an empty string is invalid for this option. The application's own options count as strings. */
export function refusesEmpty(name: string): boolean {
  const table: Readonly<Record<string, OptionDefinition>> = optionDefinitions;
  return Object.hasOwn(table, name) && table[name]?.type !== 'string';
}

interface Reader {
  text(name: OptionName): string;
  number(name: OptionName): number;
  flag(name: OptionName): boolean;
}

function reader(given: ReadonlyMap<string, OptionValue>): Reader {
  const value = (name: OptionName): string | number | boolean => {
    const definition: OptionDefinition = optionDefinitions[name];
    const present = given.get(normalizeOptionName(name));
    return present === undefined ? definition.default : castOption(name, present, definition.type);
  };
  return {
    text: (name) => String(value(name)),
    number: (name) => Number(value(name)),
    flag: (name) => value(name) === true,
  };
}

/**
 * Returns the advertised `host:port`, from the option `advertise_uri`. If that has no host, the host is the option
 * `advertise_host`, or else `localhost`. If it has no port, an instance named like `storage_2` uses 3300 plus its
 * number (3302), and any other instance uses the option `port`.
 */
function buildAdvertiseUri(read: Reader, number: string | undefined): string {
  const given = read.text('advertise_uri').trim();
  const defaultPort = number === undefined ? read.number('port') : 3300 + Number(number);
  const defaultHost = read.text('advertise_host') || 'localhost';
  if (given === '') return checkUri(`${defaultHost}:${defaultPort}`);
  if (/^\d+$/.test(given)) return checkUri(`${defaultHost}:${given}`);
  return checkUri(given.endsWith(':') ? `${given}${defaultPort}` : given);
}

function checkUri(uri: string): string {
  const fault = (why: string): never => {
    throw new OptionError(
      'advertise_uri',
      `option "advertise_uri" ${why}; it is ${JSON.stringify(uri)}`,
    );
  };
  if (!hostPortSchema.safeParse(uri).success) fault('must be HOST:PORT, HOST: or PORT');
  const port = Number(uri.slice(uri.lastIndexOf(':') + 1));
  if (port < 1 || port > 65_535) fault('must have a port from 1 to 65535');
  if (uri.startsWith('0.0.0.0:')) fault('must name a host that peers can reach, not 0.0.0.0');
  return uri;
}

function rejectCallroWrites(read: Reader): void {
  if (read.flag('callro_writes')) {
    throw new OptionError(
      'callro_writes',
      'option "callro_writes" must be false: a read call is retried, which would repeat its writes. ' +
        'Remove the option, and call functions that write with callrw or mapCallrw',
    );
  }
}

function readTls(read: Reader): TlsOptions | undefined {
  const dir = read.text('tls_dir');
  const clients = readOneOf('tls_clients', read.text('tls_clients'), tlsClientModes);
  const mode = readOneOf('tls_mode', read.text('tls_mode'), tlsModes);
  if (clients === 'required' && (dir === '' || mode !== 'require')) {
    throw new OptionError(
      'tls_clients',
      'option "tls_clients" can be required only with "tls_dir" and the "tls_mode" require',
    );
  }
  if (dir === '') return undefined;
  const port = read.number('tls_port') === 0 ? 0 : readPort('tls_port', read.number('tls_port'));
  return { dir, mode, clients, peerName: read.text('tls_peer_name'), port };
}

function readKeyPath(read: Reader, name: OptionName): string {
  if (!looksLikeKey(read.text(name))) return read.text(name);
  throw new OptionError(
    name,
    `option "${name}" must be the path of a file, and not the key itself`,
  );
}

function readPrefix(text: string): string {
  const parts = text.split('/').filter((part) => part !== '');
  if (parts.every((part) => /^[\w~-][\w.~-]*$/.test(part)))
    return parts.map((part) => `/${part}`).join('');
  const message = `option "webui_prefix" must be a path such as /db, not ${JSON.stringify(text)}`;
  throw new OptionError('webui_prefix', message);
}

function readPort(name: OptionName, port: number): number {
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw new OptionError(name, `option "${name}" must be a port from 1 to 65535, not ${port}`);
  }
  return port;
}

function readAtLeast(read: Reader, name: OptionName, least: number): number {
  const value = read.number(name);
  if (Number.isFinite(value) && value >= least) return value;
  throw new OptionError(name, `option "${name}" must be at least ${least}, not ${value}`);
}

function readUuid(name: OptionName, text: string): string {
  if (text !== '' && !uuidSchema.safeParse(text).success) {
    throw new OptionError(name, `option "${name}" must be a UUID, not ${JSON.stringify(text)}`);
  }
  return text;
}

function readOneOf<T extends string>(name: OptionName, text: string, words: readonly T[]): T {
  const word = words.find((candidate) => candidate === text.toLowerCase());
  if (word === undefined) {
    throw new OptionError(
      name,
      `option "${name}" must be one of ${words.join(', ')}, not ${JSON.stringify(text)}`,
    );
  }
  return word;
}

function logLevelName(text: string): string {
  const names = ['error', 'error', 'error', 'warn', 'info', 'info', 'debug'];
  return names[Number(text) - 1] ?? text;
}

function readRowMemory(given: ReadonlyMap<string, OptionValue>, limitBytes: number): number {
  const wanted =
    given.has('memtx_memory') || limitBytes === Infinity
      ? readAtLeast(reader(given), 'memtx_memory', ROW_MEMORY_MIN_BYTES)
      : rowMemoryFor(limitBytes);
  return Math.min(wanted, MEMORY_BYTES_MAX);
}

function readFunctionBudget(read: Reader): InstanceOptions['functionBudget'] {
  const limits = {
    timeMs: 1000 * readAtLeast(read, 'function_time_limit', 0),
    writtenBytes: readAtLeast(read, 'function_write_limit', 0),
    memoryBytes: readAtLeast(read, 'function_memory_limit', 0),
    resultBytes: readAtLeast(read, 'function_result_limit', 0),
  };
  return Object.fromEntries(Object.entries(limits).filter(([, limit]) => limit > 0));
}

function readReceipts(
  read: ReturnType<typeof reader>,
  memoryBytes: number,
): InstanceOptions['receipts'] {
  const given = readAtLeast(read, 'receipt_memory', 0);
  return {
    bytes: given || memoryBytes / 4,
    keysUseFreeMemory: given === 0,
    idempotencyKeyTtlMs: 1000 * readAtLeast(read, 'idempotency_key_ttl', 1),
  };
}

function readCookie(read: ReturnType<typeof reader>): string {
  const cookie = read.text('cluster_cookie');
  const fault = read.text('cluster_cookie_file') === '' ? validateCookie(cookie) : undefined;
  if (fault !== undefined)
    throw new OptionError('cluster_cookie', `option "cluster_cookie" ${fault}`);
  return cookie;
}
