// Writes texts, tables and times into the page.
'use strict';

const find = (id) => document.getElementById(id);

// Writes only what has changed: a screen reader keeps its place and repeats nothing. Text from others is never HTML.
const put = (element, text, kind = '') => {
  if (element.textContent !== text) element.textContent = text;
  if (element.className !== kind) element.className = kind;
};

// Fills a table. A cell is text or [text, class]. The first cell heads its row and may be a link: [text,
// class, address].
const fill = (id, rows) => {
  const section = find(id);
  const body = section.querySelector('tbody');
  // A section with a filter stays visible, so that the filter can be changed.
  section.hidden = rows.length === 0 && !section.querySelector('input');
  const focused = body.contains(document.activeElement) && document.activeElement.getAttribute('href');
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((cells, index) => {
    const row = body.rows[index] ?? body.insertRow();
    cells.forEach((cell, column) => {
      const [text, kind, address] = [cell].flat();
      let place = row.cells[column] ?? row.appendChild(document.createElement(column ? 'td' : 'th'));
      if (column === 0) place.scope = 'row';
      if (address) {
        place = place.firstElementChild ?? place.appendChild(document.createElement('a'));
        if (place.getAttribute('href') !== address) place.setAttribute('href', address);
      }
      put(place, text, kind);
    });
  });

  // The keyboard's focus follows its link to another row, and goes to the filter if the link is gone.
  if (focused) {
    const link = [...body.querySelectorAll('a')].find((one) => one.getAttribute('href') === focused);
    (link ?? section.querySelector('input')).focus({ preventScroll: true });
  }
};

const list = (facts) => {
  const known = facts.filter(([, value]) => value != null).flat().map(String);
  const place = find('facts');
  while (place.children.length > known.length) place.lastChild.remove();
  known.forEach((text, index) => {
    put(place.children[index] ?? place.appendChild(document.createElement(index % 2 ? 'dd' : 'dt')), text);
  });
};

// Formats a time in the browser's time zone, and with the date only if it is not today.
const time = (text) => {
  const at = new Date(text);
  return at.toDateString() === new Date().toDateString() ? at.toLocaleTimeString() : at.toLocaleString();
};
put(find('zone'), `Times are in ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`);

