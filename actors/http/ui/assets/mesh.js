// Comfort on the pages of the service mesh. They work without it.
'use strict';
(() => {
  // The arrow keys move between the cells of the table of intentions.
  const moves = { ArrowLeft: [0, -1], ArrowRight: [0, 1], ArrowUp: [-1, 0], ArrowDown: [1, 0] };
  document.addEventListener('keydown', (event) => {
    const cell = event.target.closest('.matrix td, .matrix th'), move = moves[event.key];
    if (!cell || !move || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    cell.closest('table').rows[cell.parentElement.rowIndex + move[0]]?.cells[cell.cellIndex + move[1]]?.querySelector('a')?.focus();
  });

  // Two weights are 100 together, and the slider between them follows.
  document.addEventListener('input', ({ target }) => {
    const slider = target.closest('form.weights')?.querySelector('[type=range]');
    if (!slider || target.value === '') return;
    const [first, second] = target.form.querySelectorAll('[type=number]');
    const rest = (weight) => Math.round(10000 - weight * 100) / 100;
    const weight = target === second ? rest(target.value) : target.value;
    for (const field of [first, slider, second]) if (field !== target) field.value = field === second ? rest(weight) : weight;
  });
})();
