// The log of the agent, as it is written. The page keeps the newest lines only.
'use strict';
(() => {
  const most = 2500; // matching lines, and as many hidden ones
  const log = document.getElementById('log');
  const form = document.getElementById('log-form');
  const text = document.getElementById('log-text');
  const state = document.getElementById('log-state');
  const notable = /leader|EventMember/i; // among the lines of the level INFO: who leads, joins, leaves or fails
  let request, streamed; // streamed is the level of the request
  let earlier = new Map(); // the rows from before the request, by their text

  // show hides the rows that the form excludes.
  function show(rows) {
    const words = form.filter.value.toLowerCase().split(/\s+/);
    const below = [...form.level.options].slice(0, form.level.selectedIndex).map((option) => option.value);
    for (const row of rows) row.hidden = below.includes(row.dataset.level) || !words.every((word) => row.textContent.toLowerCase().includes(word));
  }

  function add(lines) {
    const atEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
    show(lines.map((line) => {
      earlier.get(line)?.forEach((row) => row.remove()); // a stream begins with the recent lines
      const row = document.createElement('div');
      row.textContent = line;
      row.dataset.level = /\[(ERR|WARN|INFO|DEBUG|TRACE)/.exec(line)?.[1].toLowerCase() ?? log.lastChild?.dataset.level;
      row.className = row.dataset.level === 'info' && notable.test(line) ? 'notable' : row.dataset.level;
      return log.appendChild(row);
    }));
    for (const rows of Map.groupBy(log.children, (row) => row.hidden).values()) rows.slice(0, -most).forEach((row) => row.remove());
    if (atEnd) log.scrollTop = log.scrollHeight;
  }

  // read adds lines until the agent ends the stream. It returns why, if the agent refuses.
  async function read(address, signal) {
    const response = await fetch(address, { signal });
    if (!response.ok) {
      const problem = new DOMParser().parseFromString(await response.text(), 'text/html').querySelector('.problem');
      return problem ? problem.innerText || problem.textContent : 'The agent responded with status ' + response.status;
    }
    earlier = Map.groupBy(log.children, (row) => row.textContent);
    state.textContent = 'Live. Scroll up to stop at a line.';
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const lines = (rest + part.value).split('\n');
      rest = lines.pop();
      add(lines);
    }
    return '';
  }

  async function follow() {
    if (request) request.abort();
    const { signal } = request = new AbortController();
    streamed = form.level.value;
    while (!signal.aborted) {
      let refused = '';
      try {
        refused = await read(log.dataset.address + '?level=' + streamed, signal);
      } catch { /* the connection is lost, or the level has changed */ }
      if (signal.aborted) return;
      state.textContent = refused || 'The agent is not responding. Retrying.';
      if (refused) return;
      await new Promise((done) => setTimeout(done, 1500));
    }
  }

  function search() {
    const query = '?' + new URLSearchParams(new FormData(form));
    text.href = log.dataset.address + query;
    history.replaceState(null, '', query);
    show(log.children);
    log.scrollTop = log.scrollHeight;
    if (form.level.value !== streamed) follow();
  }

  let typing;
  form.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(search, 250);
  });
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    search();
  });
  // A tab in the background reads nothing: browsers open few connections to a host.
  document.addEventListener('visibilitychange', () => {
    if (!document.hidden) follow(); else if (request) request.abort();
  });
  if (!document.hidden) follow();
})();
