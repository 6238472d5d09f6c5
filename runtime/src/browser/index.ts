export type { Effect } from '../foundation/effect.ts';
export { ApiError } from './api-error.ts';
export type {
  AsJson,
  BrowserClient,
  CallOptions,
  ConnectOptions,
  LocalResults,
  MutationOptions,
  MutationOptionsFor,
  Preloaded,
  PreloadOf,
  WatchOptions,
} from './browser-client.ts';
export { connect } from './connect.ts';
