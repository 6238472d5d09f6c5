import { storedValue } from './store.ts';

export const themes = ['system', 'light', 'dark'] as const;
export const theme = storedValue<(typeof themes)[number]>('localStorage', 'theme', 'system');
