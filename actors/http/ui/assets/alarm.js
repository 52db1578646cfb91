// The title of the window, its icon and the frame say that something is down, also in a tab in the background. Pages that read the
// health of all services say it themselves (data-alarm on <main>). On the others, the script asks now and then.
'use strict';
(() => {
  const link = document.getElementById('alarm'), icon = document.querySelector('link[rel=icon]');
  const { address, down, well } = link.dataset;
  const often = 10000, seldom = 30000; // milliseconds between two questions: in front, and in the background
  const own = () => document.hidden ? undefined : document.getElementById('main').dataset.alarm;

  // The last answer is kept for the next page of this tab. A browser may refuse that.
  let last = { text: link.textContent, time: 0 };
  try { last = JSON.parse(sessionStorage.getItem(address)) || last; } catch { /* each page asks */ }

  function show() {
    link.textContent = last.text;
    link.hidden = !last.text;
    document.title = (last.text && `✗ ${last.text} · `) + document.title.replace(/^✗ .*? · /, '');
    const wanted = last.text ? down : well;
    if (icon.getAttribute('href') !== wanted) icon.href = wanted;
  }

  function learn(text) {
    last = { text, time: Date.now() };
    try { sessionStorage.setItem(address, JSON.stringify(last)); } catch { /* as above */ }
    show();
  }

  let timer;
  function watch() {
    clearTimeout(timer);
    if (own() !== undefined) return learn(own());
    show();
    timer = setTimeout(ask, Math.max(0, last.time + (document.hidden ? seldom : often) - Date.now()));
  }

  let healthy = ''; // the catalog index at which nothing was down
  async function ask() {
    last.time = Date.now();
    try {
      const response = await fetch(`${address}?healthy=${healthy}`, { signal: AbortSignal.timeout(often) });
      healthy = response.headers.get('X-Healthy-Index') ?? '';
      if (response.headers.get('Content-Type').startsWith('text/plain') && response.ok) learn(await response.text());
    } catch { /* live.js says that the agent does not answer */ }
    watch();
  }

  for (const event of ['visibilitychange', 'updated', 'sent']) document.addEventListener(event, watch);
  document.addEventListener('recovered', ask);
  // Another login may see other services.
  if (document.querySelector('main > .note.good')) last.time = 0;
  watch();
})();
