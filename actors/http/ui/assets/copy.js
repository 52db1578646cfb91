// Copy buttons. A button with the class "copy" copies its data-copy, or else the text of the element before it.
'use strict';
(() => {
  // write puts a text into the clipboard. Browsers have navigator.clipboard only with HTTPS and at localhost.
  async function write(text) {
    try {
      await navigator.clipboard.writeText(text);
      return true;
    } catch {
      const fill = (event) => {
        event.clipboardData.setData('text/plain', text);
        event.preventDefault();
      };
      document.addEventListener('copy', fill);
      const done = document.execCommand('copy');
      document.removeEventListener('copy', fill);
      return done;
    }
  }

  // The word about the result is outside of <main>, where no update removes it.
  const word = document.getElementById('copied');
  let timer;
  document.addEventListener('click', async (event) => {
    const button = event.target.closest('button.copy');
    if (!button) return;
    const done = await write(button.dataset.copy ?? button.previousElementSibling.textContent);
    word.textContent = done ? 'Copied' : 'The browser does not allow copying';
    const box = button.getBoundingClientRect();
    word.style.top = box.top - word.offsetHeight - 4 + 'px';
    word.style.left = Math.max(4, Math.min(box.left + (box.width - word.offsetWidth) / 2, innerWidth - word.offsetWidth - 20)) + 'px';
    clearTimeout(timer);
    timer = setTimeout(() => { word.textContent = ''; }, done ? 1200 : 4000);
  });
})();
