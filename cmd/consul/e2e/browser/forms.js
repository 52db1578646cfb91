// What a user does to any form. The argument is the form's position among those of the page.
(position) => {
  const form = document.querySelectorAll('main form[method=post]')[position];
  form?.closest('details')?.setAttribute('open', '');
  const fields = form ? [...form.querySelectorAll('textarea, select, input:not([type=hidden], [type=file])')] : [];
  const set = (field, properties) => Object.assign(field, properties).dispatchEvent(new Event('input', { bubbles: true }));
  const texts = fields.filter((e) => (e.type === 'text' || e.type === 'textarea') && e.checkVisibility());

  return {
    // sent returns what the form would submit.
    sent: () => (form ? [...new FormData(form)].filter(([, value]) => typeof value === 'string').map((pair) => pair.join('=')).sort().join('\n') : 'no form'),

    // edit ticks the last box of each group, moves a weight, and types into the required fields and the first other one.
    // It returns false if the form has only buttons.
    edit(word) {
      for (const box of new Map(fields.filter((e) => e.type === 'checkbox' && !e.checked).map((e) => [e.name, e])).values()) set(box, { checked: true });
      for (const number of fields.filter((e) => e.type === 'number').slice(0, 1)) set(number, { value: 40 });
      for (const field of texts.filter((e) => e.required && !e.value)) set(field, { value: word });
      const free = texts.find((e) => /^(description|reason|value)$/.test(e.name)) ?? texts[0];
      if (free) set(free, { value: free.value + (free.value.startsWith('{') ? ' ' : word) });
      return fields.length > 0;
    },

    // hesitate types a character and deletes it, or ticks a box and clears it.
    hesitate() {
      for (const field of fields.slice(0, 1)) {
        const { value, checked } = field;
        set(field, field.type === 'checkbox' ? { checked: !checked } : { value: value + '1' });
        set(field, { value, checked });
      }
      return true;
    },

    // update returns after the next live update.
    update: () => new Promise((done) => {
      document.addEventListener('updated', () => done(true), { once: true });
      document.getElementById('main').dataset.live = 'outdated';
      document.dispatchEvent(new Event('visibilitychange'));
    }),

    // button returns the middle of the first button that submits the form, and nothing if the browser would not submit it.
    button() {
      const button = form && [...form.querySelectorAll('button:not([type=button], [name=edit], .hide)')].find((e) => e.checkVisibility({ opacityProperty: true }));
      if (!button || !form.checkValidity()) return [];
      button.scrollIntoView({ block: 'center' });
      const box = button.getBoundingClientRect();
      document.getElementById('main').dataset.submitted = '';
      document.addEventListener('sent', () => document.querySelector('[data-submitted]')?.removeAttribute('data-submitted'));
      document.addEventListener('submit', () => { sessionStorage.submits = Number(sessionStorage.submits) + 1; }, true);
      sessionStorage.submits = 0;
      document.dispatchEvent(new Event('sending')); // no update moves the button
      return [box.x + box.width / 2, box.y + box.height / 2];
    },
  };
}
