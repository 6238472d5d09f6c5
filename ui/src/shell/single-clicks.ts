/**
 * Makes a double click or a held Enter key count as one click. The second click would otherwise repeat the action, or
 * hit whatever the first one has put in its place, such as the button of a dialog.
 */
const CONTROLS = 'button, [role^=menuitem]';
/** People click the controls in these elements in quick succession on purpose. */
const REPEATING = '.pager, .priority, [data-repeats]';

export function ignoreRepeatedClicks(): void {
  let wasRepeating = false;
  const onClick = (event: MouseEvent): void => {
    const target = event.target as Element;
    const isRepeating = target.closest(REPEATING) !== null;
    if (event.detail <= 1) wasRepeating = isRepeating;
    else if (target.closest(CONTROLS) !== null && !(wasRepeating && isRepeating)) swallow(event);
  };
  const onKey = (event: KeyboardEvent): void => {
    if (!event.repeat || event.key !== 'Enter') return;
    const target = event.target as Element;
    if (target.matches(`input, ${CONTROLS}`) && target.closest(REPEATING) === null) swallow(event);
  };
  addEventListener('click', onClick, { capture: true });
  addEventListener('keydown', onKey, { capture: true });
}

function swallow(event: Event): void {
  event.preventDefault();
  event.stopPropagation();
}
