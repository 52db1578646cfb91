// Drafts. Back and a reload return to an edited form as the user left it: its fields, its choices and the version that it is based on.
// The browser would put the old fields into a new page, by position, so forms have autocomplete="off".
'use strict';
(() => {
  const main = () => document.getElementById('main');
  const fields = (page) => [...page.querySelectorAll('form[data-edited]:not([action]) :is(textarea, select, input:not([type=file]))')];

  document.addEventListener('input', ({ target }) => {
    if (target.form?.matches('[method=post]')) target.form.dataset.edited = '';
  });

  // A draft belongs to one entry of the tab's history.
  const name = history.state?.draft ?? 'draft-' + Math.random();
  history.replaceState({ draft: name }, '');
  let ended = false;

  function save() {
    sessionStorage.removeItem(name);
    if (ended || !fields(main()).length) return;
    const page = main().cloneNode(true);
    page.querySelectorAll('.note[data-stay]').forEach((e) => e.remove());
    page.querySelectorAll('[style], [aria-busy]').forEach((e) => ['style', 'aria-busy'].forEach((a) => e.removeAttribute(a)));
    const draft = JSON.stringify({ html: page.outerHTML, values: fields(main()).map(({ value, checked }) => ({ value, checked })) });
    try {
      sessionStorage.setItem(name, draft);
    } catch { // the storage is full, and the newest draft matters most
      sessionStorage.clear();
      sessionStorage.setItem(name, draft);
    }
  }

  function restore({ html, values }) {
    const page = new DOMParser().parseFromString(html, 'text/html').querySelector('main');
    page.querySelectorAll('[autofocus]').forEach((e) => e.removeAttribute('autofocus'));
    page.insertAdjacentHTML('afterbegin', '<p class="note" role="status" data-stay>Your unsaved input was restored. <button class="quiet">Discard it</button></p>');
    page.querySelector('button').addEventListener('click', () => {
      ended = true;
      location.reload();
    });
    main().replaceWith(page);
    fields(page).forEach((field, i) => Object.assign(field, values[i]));
    document.dispatchEvent(new Event('updated'));
  }

  addEventListener('pagehide', save);
  addEventListener('pageshow', (event) => { if (event.persisted && ended) location.reload(); });
  document.addEventListener('saved', () => { ended = true; });
  document.addEventListener('submit', ({ target }) => {
    if (!target.matches('[action$="/~/logout"]')) return;
    ended = true;
    sessionStorage.clear();
  });
  const draft = sessionStorage.getItem(name);
  if (draft) restore(JSON.parse(draft));
})();
