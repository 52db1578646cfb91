// The pages about keys: the word that a key has changed while the user edits it, the numbers of lines, and the menu of a folder.
'use strict';
(() => {
  // An update leaves a form alone in which the user has typed. Its index then differs from that of the page.
  function compare() {
    const note = document.getElementById('meanwhile'), index = document.querySelector('form.edit [name=index]');
    document.documentElement.classList.toggle('outdated', Boolean(note && index) && note.dataset.index !== index.value);
  }

  // The numbers are in an attribute, which the style shows, so that they are neither copied nor read aloud.
  function number() {
    const text = document.querySelector('.numbered textarea');
    if (!text) return;
    const box = text.parentElement, height = parseFloat(getComputedStyle(text).lineHeight);
    const first = Math.floor(text.scrollTop / height), all = text.value.split('\n').length;
    const shown = Math.max(0, Math.min(all - first, Math.ceil(text.clientHeight / height) + 1));
    const numbers = Array.from({ length: shown }, (_, i) => first + i + 1).join('\n');
    box.dataset.numbers = numbers;
    box.style.setProperty('--shift', first * height - text.scrollTop + 'px');
  }

  const update = () => {
    compare();
    number();
  };
  new MutationObserver(update).observe(document.body, { subtree: true, childList: true, characterData: true, attributeFilter: ['data-index', 'data-live'] });
  for (const name of ['input', 'scroll', 'pointerup']) document.addEventListener(name, number, true);
  update();

  const menu = () => document.querySelector('details.dropdown[open]');
  document.addEventListener('click', (event) => { if (menu() && !menu().contains(event.target)) menu().open = false; });
  document.addEventListener('keydown', (event) => {
    if (event.key !== 'Escape' || !menu()) return;
    menu().querySelector('summary').focus();
    menu().open = false;
  });
})();
