// Live updates. The page says what it shows (data-live on <main>). The script sends that back to the
// address of the page, and the server answers as soon as the page would look different.
'use strict';
(() => {
  const lost = document.getElementById('lost');
  const minPause = 300, maxPause = 1000;  // milliseconds between two requests
  let turn = 0;              // a new number ends the loop before it
  let request;               // AbortController of the request that waits
  let wake = () => {};       // ends a pause early

  const pause = (ms) => new Promise((done) => {
    const timer = setTimeout(done, ms);
    wake = () => { clearTimeout(timer); done(); };
  });

  // load returns the new <main> of an address.
  async function load(address, state) {
    const url = new URL(address);
    url.hash = '';
    url.searchParams.set('live', state);
    request = new AbortController();
    const response = await fetch(url, { signal: request.signal });
    const main = new DOMParser().parseFromString(await response.text(), 'text/html').querySelector('main');
    if (!main) throw new Error('status ' + response.status);
    return main;
  }

  // follow updates the page for ever. It waits while nobody sees the page.
  async function follow(first) {
    const mine = ++turn;
    if (request) request.abort();
    for (let failures = 0; mine === turn;) {
      const main = document.getElementById('main');
      if (!first && main.dataset.live === undefined) { // a form that the agent has refused: what was typed stays
        lost.hidden = true;
        return;
      }
      const state = first || !lost.hidden ? '' : main.dataset.live; // with the old state, an agent that is back would wait for a change
      try {
        const next = await load(location.href, state);
        if (mine !== turn) return;
        if (first) release(); // a search has other rows
        show(main, next);
        first = false;
        failures = 0;
        lost.hidden = true;
        await pause(minPause);
      } catch (error) {
        if (mine !== turn) return;
        lost.hidden = false;
        await pause(Math.min(maxPause, 500 * 2 ** failures++) * (0.75 + Math.random() / 4));
      }
    }
  }

  // show changes the page into the next one. Elements that stay the same stay in place, with the focus, the
  // scroll position, open details, and what was typed.
  function show(main, next) {
    const focus = document.activeElement;
    const top = held && held.row.getBoundingClientRect().top;
    change(main, next);
    remember();
    if (held && held.row.isConnected) shift(held.shift + top - held.row.getBoundingClientRect().top);
    else release();
    document.dispatchEvent(new Event('updated'));
    if (focus && focus !== document.activeElement && focus.isConnected) focus.focus({ preventScroll: true });
  }

  // A list does not move while the user points at it, or goes through it with the keyboard. Its rows change in their places, new
  // ones come last, and those that are gone are struck out. If something above the list grows or shrinks, the page is shifted.
  const rows = 'main :is(tbody, .rows, .findings) > [data-key]';
  const heldFor = 30000; // milliseconds after the last move: a pointer that nobody uses holds nothing
  const note = document.getElementById('held');
  let held, idle;        // the row of the user, its list, and by how many pixels the page is shifted

  function shift(pixels) {
    if (held) held.shift = pixels;
    document.documentElement.style.setProperty('--shift', pixels + 'px');
  }

  function release() {
    held = undefined;
    note.textContent = '';
    shift(0);
  }

  // leave ends the hold, and asks for the page anew if the list is out of order.
  function leave() {
    const main = document.getElementById('main'), unsorted = note.textContent && main.contains(held.list);
    release();
    if (!unsorted) return;
    main.dataset.live = '';
    if (!document.hidden) follow();
  }

  function hold(target) {
    const row = target && target.closest(rows);
    clearTimeout(idle);
    if (held && !(target && held.list.contains(target))) leave();
    if (row) held = { shift: 0, ...held, row, list: row.parentElement };
    if (held) idle = setTimeout(hold, heldFor);
  }
  document.addEventListener('pointermove', (event) => { if (event.pointerType !== 'touch') hold(event.target); });
  document.addEventListener('focusin', (event) => { if (event.target.matches(':focus-visible')) hold(event.target); });
  document.documentElement.addEventListener('pointerleave', () => hold());

  // keepOrder gives the next version of a list the order of the present one.
  function keepOrder(from, to) {
    const order = () => [...to.children].map(key).join('\n');
    const wanted = order(), next = new Map([...to.children].map((e) => [key(e), e]));
    const gone = (e) => {
      const copy = e.cloneNode(true);
      copy.classList.add('gone');
      return copy;
    };
    to.prepend(...[...from.children].map((e) => next.get(key(e)) || gone(e)));
    note.textContent = order() === wanted ? '' : 'This list has changed. It is sorted again when you leave it.';
  }

  // key names an element among its siblings, in this version of the page and in the next one.
  const key = (e) => e.dataset.key || e.getAttribute('id') || (e.localName === 'option' ? e.value : '') || (e.matches(buttons) ? purpose(e) : '');
  // buttons are the forms without fields. Their target never changes: if it is outdated, the agent reports a conflict.
  const buttons = 'form[method=post]:not(:has(textarea, select, input:not([type=hidden])))';
  const purpose = (form) => [form.getAttribute('action'), ...[...form.querySelectorAll('button')].map((b) => b.name + '=' + b.value)].join(' ');
  // inUse are the forms that the user has edited or is about to submit. An update neither changes nor removes them.
  const inUse = 'form[data-edited], form[method=post]:has(button:is(:hover, :focus))';
  const stays = (e) => e.matches('[data-stay], ' + inUse) || e.querySelector(inUse);

  const served = new WeakMap(); // whether the agent has sent details open
  const remember = () => document.querySelectorAll('main details').forEach((e) => { if (!served.has(e)) served.set(e, e.open); });
  remember();

  // change makes an element into its next version.
  function change(from, to) {
    if (from.nodeType !== Node.ELEMENT_NODE) {
      if (from.data !== to.data) from.data = to.data;
      return;
    }
    if (from.matches(inUse) || from.matches(buttons)) return;
    // Details stay as the user has left them, until the agent opens or closes them.
    const kept = from.localName === 'details' && (served.get(from) === to.open || stays(from)) ? 'open' : '';
    if (from.localName === 'details') served.set(from, to.open);
    for (const { name } of [...from.attributes]) if (!to.hasAttribute(name) && name !== kept) from.removeAttribute(name);
    for (const { name, value } of to.attributes) if (from.getAttribute(name) !== value && name !== kept) from.setAttribute(name, value);
    changeChildren(from, to);
  }

  // changeChildren keeps the children that go on, removes the others, and inserts what is new. An element that is moved or made
  // anew would lose its focus, its scroll position and what was typed.
  function changeChildren(from, to) {
    if (held && from === held.list) keepOrder(from, to);
    const pairs = pair([...from.children], [...to.children]);
    const going = new Set(pairs.values());
    for (const child of [...from.children]) if (!going.has(child) && !stays(child)) child.remove();
    const left = (node) => node && node.nodeType === Node.ELEMENT_NODE && !going.has(node); // it stays, although the next version has it not
    const move = from.moveBefore ? 'moveBefore' : 'insertBefore';
    let at = from.firstChild;
    for (const next of [...to.childNodes]) {
      if (next.nodeType !== Node.ELEMENT_NODE) {
        if (at && at.nodeType === next.nodeType) {
          change(at, next);
          at = at.nextSibling;
        } else from.insertBefore(next, at);
        continue;
      }
      const match = pairs.get(next);
      if (!match) {
        from.insertBefore(next, at);
        continue;
      }
      let behind = at;
      while (behind && behind !== match && (left(behind) || behind.nodeType !== Node.ELEMENT_NODE)) behind = behind.nextSibling;
      if (behind === match) {
        for (; at !== match; at = drop(at, left)); // texts between the two
        at = match.nextSibling;
      } else from[move](match, at);
      change(match, next);
    }
    while (at) at = drop(at, left);
  }

  // drop removes a node, unless it is to be left. It returns the one behind.
  function drop(node, left) {
    const behind = node.nextSibling;
    if (!left(node)) node.remove();
    return behind;
  }

  // pair finds the element that each element of the next version continues: by their keys, and else by what they have in common,
  // in their order.
  function pair(old, next) {
    const pairs = new Map(), keyed = new Map();
    old = old.filter((e) => !e.matches('[data-stay]'));
    for (const e of old) if (key(e)) keyed.set(e.nodeName + key(e), e);
    for (const e of next) if (key(e) && keyed.has(e.nodeName + key(e))) pairs.set(e, keyed.get(e.nodeName + key(e)));
    align(old.filter((e) => !key(e)), next.filter((e) => !key(e)), pairs);
    return pairs;
  }

  // marks are the names in an element: of its fields, and of what has an ID or a key.
  const marks = (e) => new Set([e, ...e.querySelectorAll('[name], [id], [data-key]')].flatMap((x) => [x.getAttribute('name'), x.getAttribute('id'), x.dataset.key]).filter(Boolean));

  // likeness says how much two elements have in common. It is 0 if one cannot become the other.
  function likeness(a, b) {
    if (a.e.nodeName !== b.e.nodeName) return 0;
    const classes = [...a.e.classList].filter((c) => b.e.classList.contains(c)).length;
    const names = [...a.marks].filter((m) => b.marks.has(m)).length;
    return classes || names || (!a.e.className && !b.e.className) ? 1 + Math.min(classes, 4) + 4 * Math.min(names, 8) : 0;
  }

  // align adds the pairs of two lists that have most in common together, without changing their order.
  function align(old, next, pairs) {
    if (old.length * next.length > 40000) { // too many to compare: these lists have no forms
      old.forEach((e, i) => { if (next[i] && next[i].nodeName === e.nodeName) pairs.set(next[i], e); });
      return;
    }
    const [a, b] = [old, next].map((list) => list.map((e) => ({ e, marks: marks(e) })));
    const like = a.map((x) => b.map((y) => likeness(x, y)));
    const most = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
    for (let i = a.length - 1; i >= 0; i--) {
      for (let j = b.length - 1; j >= 0; j--) {
        most[i][j] = Math.max(most[i + 1][j], most[i][j + 1], like[i][j] && like[i][j] + most[i + 1][j + 1]);
      }
    }
    for (let i = 0, j = 0; i < a.length && j < b.length;) {
      if (like[i][j] && most[i][j] === like[i][j] + most[i + 1][j + 1]) pairs.set(next[j++], old[i++]);
      else if (most[i][j] === most[i + 1][j]) i++;
      else j++;
    }
  }

  // A search shows its result while the user types. The address follows, so that it can be kept.
  let typing;
  const search = (form) => {
    const url = new URL(location.href);
    url.search = new URLSearchParams([...new FormData(form)].filter(([, value]) => value));
    history.replaceState(history.state, '', url);
    follow(true);
  };
  document.addEventListener('input', (event) => {
    const form = event.target.closest('form[data-search]');
    if (!form) return;
    clearTimeout(typing);
    typing = setTimeout(search, 120, form);
  });
  document.addEventListener('submit', (event) => {
    if (!event.target.matches('form[data-search]')) return;
    event.preventDefault();
    clearTimeout(typing);
    search(event.target);
  });

  // The pointer shows the whole text of a cell that is cut off.
  document.addEventListener('pointerover', (event) => {
    const cell = event.target.closest('.dense td, .why');
    if (cell && cell.scrollWidth > cell.clientWidth && !cell.title) cell.title = cell.textContent.trim();
  });

  const stop = () => {
    turn++;
    if (request) request.abort();
  };
  document.addEventListener('visibilitychange', () => document.hidden ? stop() : follow());
  // send.js sends a form: the page waits for the answer, and goes on if there is none.
  document.addEventListener('sending', stop);
  document.addEventListener('sent', () => follow());
  addEventListener('online', () => wake());
  lost.querySelector('button').addEventListener('click', () => wake());
  // The interface of Consul 0.x has its addresses behind "#/".
  const old = /^#\/([\w-]+\/.*)/.exec(location.hash);
  if (old) location.replace(new URL('../' + old[1], document.querySelector('.brand').href));
  document.documentElement.classList.add('live');
  if (!document.hidden) follow();
})();
