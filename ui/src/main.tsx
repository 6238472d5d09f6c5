import { QueryClientProvider } from '@tanstack/react-query';
import { createRoot } from 'react-dom/client';
import { queries } from './api/queries.ts';
import { App } from './shell/app.tsx';
import { ignoreRepeatedClicks } from './shell/single-clicks.ts';
import './styles/base.css';
import './styles/components.css';
import './styles/shell.css';
import './styles/pages.css';

ignoreRepeatedClicks();
const root = document.getElementById('root');
if (root !== null) {
  createRoot(root).render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
  );
}
