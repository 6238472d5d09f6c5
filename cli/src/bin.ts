#!/usr/bin/env node
/**
 * The installed `tonearm` command. It checks the Node version before loading `main.ts`, which an older Node cannot
 * parse.
 */
import { exitIfNodeIsTooOld } from '@tonearm/runtime/internal/platform';

exitIfNodeIsTooOld('tonearm');
(await import('./compile-cache.ts')).useCompileCache(process.env);
await import('./main.ts');
