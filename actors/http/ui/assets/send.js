// Forms. The script sends a form in place of the browser, which would leave the page, and lose what was typed, if the agent does
// not answer. Without the script, the browser sends it.
'use strict';
(() => {
  const main = () => document.getElementById('main');
  const typed = (form) => form.matches('main form:not([action])') && form.querySelector('textarea, select, input:not([type=hidden])');
  let sending = false;
  let patience = 0; // until this time, the page waits for the response to a form that the browser itself has sent

  // The second half of a double click, or a key that is held down, could confirm a question that the user has not seen yet.
  document.addEventListener('click', (event) => {
    if (event.detail > 1 && event.target.closest('form[method=post] button:not([type=button])')) event.preventDefault();
  });
  document.addEventListener('keydown', (event) => {
    if (event.repeat && event.key === 'Enter' && event.target.matches('form[method=post] :not(textarea)')) event.preventDefault();
  });

  document.addEventListener('submit', async (event) => {
    const form = event.target;
    if (!form.matches('[method=post]')) return;
    if (!typed(form)) {
      if (event.timeStamp < patience) event.preventDefault();
      else patience = event.timeStamp + 5000;
      return;
    }
    event.preventDefault();
    if (sending) return;
    sending = true;
    form.setAttribute('aria-busy', 'true');
    document.dispatchEvent(new Event('sending'));
    try {
      if (await send(form, event.submitter)) return; // another page comes
    } catch {
      say('The agent is not responding', 'This may or may not have been saved. Your input is preserved: submit it again when the agent is back.',
        'The agent is back. Your change may or may not have been saved: check in another window, or submit it again.');
    }
    sending = false;
    form.removeAttribute('aria-busy');
    document.dispatchEvent(new Event('sent'));
    awaitRecovery();
  });

  // awaitRecovery replaces a problem that an outage has caused, as soon as the agent responds and has a leader.
  async function awaitRecovery() {
    const problem = main().querySelector('[data-recovered]'), url = new URL(location.href);
    url.searchParams.set('live', 'leader');
    while (problem && problem.isConnected) {
      await new Promise((done) => setTimeout(done, 1000));
      const response = document.hidden ? null : await fetch(url, { signal: AbortSignal.timeout(5000) }).catch(() => null);
      if (!response || response.status !== 204 || !problem.isConnected) continue;
      const note = document.createElement('p');
      note.className = 'note recovered';
      note.setAttribute('role', 'status');
      note.dataset.stay = '';
      note.textContent = problem.dataset.recovered;
      problem.replaceWith(note);
      document.dispatchEvent(new Event('recovered'));
    }
  }
  awaitRecovery(); // the browser itself may have sent the form

  // send sends a form. It returns true if the browser goes to another page.
  async function send(form, button) {
    const fields = new FormData(form, button);
    const body = form.enctype === 'multipart/form-data' ? fields : new URLSearchParams(fields);
    const most = Number(main().dataset.most);
    if ((await new Response(body).blob()).size > most) {
      say('The form is too large', `A form is limited to ${most} bytes. Nothing was changed. Use the CLI or the HTTP API. To import keys, use consul kv import @FILE.`);
      return false;
    }
    const response = await fetch(location.href, { method: 'POST', body, headers: { 'Consul-Form': 'script' } });
    const next = response.headers.get('Location');
    if (next) {
      document.dispatchEvent(new Event('saved'));
      location.assign(next);
      return true;
    }
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const answer = page.querySelector('main');
    if (!answer) throw new Error('status ' + response.status);
    const token = answer.dataset.formToken; // a login or a restart of the agent may have changed it
    if (token) document.getElementsByName('form-token').forEach((field) => { field.value = token; });
    const problem = answer.querySelector('.problem');
    if (problem && !answer.querySelector('form[method=post]:not([data-typed])')) {
      show(problem); // the agent cannot show the form, but it is still here
      return false;
    }
    document.title = page.title;
    const focus = answer.querySelector('[autofocus]');
    if (focus) focus.removeAttribute('autofocus'); // the browser would log that it ignores the attribute
    answer.querySelectorAll('form[method=post]:not([action])').forEach((e) => { e.dataset.edited = ''; }); // they repeat the input
    main().replaceWith(answer);
    (focus || answer).focus({ preventScroll: true });
    if (focus && !problem) focus.scrollIntoView({ block: 'nearest' }); // a button has changed a part of the form
    else scrollTo(0, 0);
    return false;
  }

  // say shows a problem above the form.
  function say(title, text, recovered) {
    const problem = document.createElement('section');
    problem.className = 'problem';
    problem.setAttribute('role', 'alert');
    if (recovered) problem.dataset.recovered = recovered;
    for (const [name, content] of [['title', title], ['', text]]) {
      const p = document.createElement('p');
      p.className = name;
      p.textContent = content;
      problem.append(p);
    }
    show(problem);
  }

  function show(problem) {
    main().querySelectorAll(':scope > .problem, :scope > .recovered').forEach((e) => e.remove());
    problem.dataset.stay = '';
    main().prepend(problem);
    problem.scrollIntoView({ block: 'nearest' });
  }
})();
