/** The functions that find the bucket of a row, by the names that schemas and clients know them by. */
import { bucketIdMpCrc32, bucketIdStrCrc32 } from './bucket-id.ts';

const PREFIX = 'vshard.router.';

const functions = {
  'vshard.router.bucket_id_strcrc32': bucketIdStrCrc32,
  'vshard.router.bucket_id_mpcrc32': bucketIdMpCrc32,
} as const;

export type ShardingFunctionName = keyof typeof functions;

export const shardingFunctionNames = Object.keys(functions) as readonly ShardingFunctionName[];

/** What a space has that names none. */
export const DEFAULT_SHARDING_FUNCTION: ShardingFunctionName = 'vshard.router.bucket_id_strcrc32';

/** The full name, of one that may lack `vshard.router.`; undefined when there is no such function. */
export function shardingFunctionName(name: string): ShardingFunctionName | undefined {
  const full = name.startsWith(PREFIX) ? name : `${PREFIX}${name}`;
  return shardingFunctionNames.find((known) => known === full);
}

export function shardingFunction(name: ShardingFunctionName): typeof bucketIdStrCrc32 {
  return functions[name];
}
