// Draws who led when: a lane for each candidate, a bar for each leadership, and a lettered mark for each change.
//
// All rows share one grid, in which each leadership has a column, and so has the gap after it.

// Candidates that have not led get an empty lane, until the picture has so many lanes.
const MAX_LANES_WITH_IDLE = 8;
// An unknown duration is drawn as wide as this one.
const UNKNOWN_MS = 5000;
const TICK_SPACING_PX = 12;
const GAP_LANES = { nobody: 'no leader', paused: 'paused', either: 'paused or no leader', unknown: 'unknown' };
const UNITS = [['d', 86_400_000], ['h', 3_600_000], ['min', 60_000]];

const duration = (ms) => {
  if (ms === null) return '?';
  if (ms < 1000) return `${Math.ceil(ms)} ms`;
  const [unit, size] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1000];
  return `${Math.round(ms / size)} ${unit}`;
};

// Widths are logarithmic, so that seconds stay visible next to weeks.
const width = (spans) => spans.reduce((sum, { ms }) => sum + Math.ceil(100 * Math.log1p((ms ?? UNKNOWN_MS) / 1000)) + 1, 0);
const columnsOf = (led) => `minmax(var(--min-bar), ${width([led])}fr) ${led.gap ? `minmax(2px, ${width(led.gap.parts)}fr)` : '0'}`;
// The parts of a gap share its column, so each leaves room for those before and after it.
const marginsOf = (parts, index) => (
  [parts.slice(0, index), parts.slice(index + 1)].map((others) => `${100 * width(others) / width(parts)}%`).join(' ')
);
const barColumn = (index) => 2 * index + 1;
const gapColumn = (index) => 2 * index + 2;

// Gives `parent` a copy of a template for each item. Existing copies stay, and with them the focus and selected text.
const repeat = (parent, template, items, update) => {
  while (parent.children.length > items.length) parent.lastChild.remove();
  items.forEach((item, index) => {
    const copy = () => parent.appendChild(find(template).content.firstElementChild.cloneNode(true));
    update(parent.children[index] ?? copy(), item, index);
  });
};

const drawTrack = (track, cells) => repeat(track, 'cell', cells, (cell, { column, margins = '', text, kind = '' }) => {
  cell.style.gridColumn = column;
  cell.style.marginInline = margins;
  cell.className = kind;
  put(cell.firstChild, text);
});

// Adds the address to a name that several processes use. A pod's name is unique, although its address changes.
const laneNamer = (leaderships, candidates) => {
  const processes = [...leaderships.filter((led) => !led.revision), ...candidates.filter((one) => !one.silentMs)];
  const isShared = (name) => new Set(processes.flatMap((one) => (one.identity === name && one.address) || [])).size > 1;
  return (one) => {
    if (one.isUnlisted) return 'an unlisted leader';
    return one.address && isShared(one.identity) ? `${whole(one)} at ${one.address}` : whole(one);
  };
};

const describeLeadership = (led) => {
  const { name, isCurrent, isEndUnknown, from, ms, change, gap } = led;
  const start = from ? ` ${isCurrent ? 'since' : 'from'} ${time(from)}` : '';
  const length = ms === null ? '' : `, for ${isEndUnknown ? 'at least ' : ''}${duration(ms)}`;
  return [
    `${name} ${isCurrent ? 'has led' : 'led'}${start}${length}.`,
    isEndUnknown && 'The time of the end is unknown.',
    change && `End: ${change.reason} (${change.verdict}).`,
    gap?.ms != null && `Then nobody led for ${duration(gap.ms)}.`,
  ].filter(Boolean).join(' ');
};

const drawLanes = (leaderships, candidates) => {
  const lanes = new Map();
  leaderships.forEach((led, index) => {
    const { name } = led;
    if (!lanes.has(name)) lanes.set(name, { name, kind: led.isUnlisted ? 'aside' : '', cells: [] });
    lanes.get(name).cells.push({
      column: barColumn(index),
      text: `${led.isEndUnknown && led.ms !== null ? '≥ ' : ''}${duration(led.ms)}`,
      kind: `bar${led.isCurrent ? ' current' : ''}${led.isEndUnknown ? ' open' : ''}`,
    });
  });

  for (const { identity, address, name } of candidates) {
    // A leader's name includes its cluster, which the list of candidates does not give.
    const hasLed = leaderships.some((led) => led.identity === identity && (name === identity || led.address === address));
    if (!hasLed && lanes.size < MAX_LANES_WITH_IDLE) lanes.set(name, { name, cells: [] });
  }

  const gapLanes = Object.entries(GAP_LANES).map(([kind, name]) => ({
    name,
    kind: 'aside',
    cells: leaderships.flatMap(({ gap }, index) => (
      (gap?.parts ?? []).flatMap((part, place, parts) => (part.kind === kind ? [
        { column: gapColumn(index), margins: marginsOf(parts, place), text: duration(part.ms), kind: `gap ${kind}` },
      ] : []))
    )),
  })).filter(({ cells }) => cells.length);

  find('timeline').style.setProperty('--longest-name', Math.max(0, ...[...lanes.keys()].map((name) => name.length)));
  repeat(find('lanes'), 'lane', [...lanes.values(), ...gapLanes], (lane, { name, kind, cells }) => {
    put(lane.firstChild, name, kind);
    drawTrack(lane.lastChild, cells);
  });
};

// Changes with the same reason and verdict share a letter. The legend begins with the most frequent reason for churn.
const drawChanges = (leaderships) => {
  const groups = new Map();
  const marks = leaderships.flatMap(({ change }, index) => {
    if (!change) return [];
    const key = `${change.verdict} ${change.reason}`;
    if (!groups.has(key)) {
      const letter = String.fromCharCode('A'.charCodeAt(0) + groups.size);
      groups.set(key, { ...change, letter, kind: `mark ${change.verdict.replace(' ', '-')}`, count: 0 });
    }
    const group = groups.get(key);
    group.count += 1;
    return [{ column: barColumn(index), text: group.letter, kind: group.kind }];
  });
  drawTrack(find('marks'), marks);
  find('marks').parentElement.hidden = marks.length === 0;

  const legend = [...groups.values()].sort((a, b) => order.compare(a.verdict, b.verdict) || b.count - a.count);
  repeat(find('reasons'), 'reason', legend, ({ children: [mark, verdict, reason] }, group) => {
    put(mark, group.letter, group.kind);
    put(verdict, `${group.count} × ${group.verdict}`, group.verdict === 'churn' ? 'bad' : '');
    put(reason, group.reason);
  });
};

const summarizeChurn = (leaderships, now) => {
  const changes = leaderships.flatMap(({ change }) => change ?? []);
  const counted = changes.filter(({ verdict }) => verdict === 'churn');
  if (changes.length === 0) return '';
  if (changes.length === 1) return `The last change ${counted.length ? 'counted' : 'did not count'} as churn.`;

  const age = elapsed(counted.at(-1)?.at, now);
  const share = `${counted.length} of the last ${changes.length} changes`;
  return `${share} counted as churn${age === null ? '' : `, the latest ${duration(age)} ago`}.`;
};

// Hides the durations that are wider than their bars, and the times that would overlap.
const hideCrowdedLabels = () => {
  for (const label of find('lanes').querySelectorAll('.track span')) {
    label.style.visibility = label.offsetWidth > label.parentElement.clientWidth ? 'hidden' : '';
  }

  const limit = find('now').getBoundingClientRect().left - TICK_SPACING_PX;
  let free = 0;
  for (const tick of find('ticks').children) {
    const { left, right } = tick.firstChild.getBoundingClientRect();
    const fits = left >= free && right <= limit;
    tick.style.visibility = fits ? '' : 'hidden';
    if (fits) free = right + TICK_SPACING_PX;
  }
};
window.addEventListener('resize', hideCrowdedLabels);

// A button covers each leadership's columns, because a thin bar is hard to hit, and a phone shows no tooltips.
let selectedTerm;
const drawButtons = (leaderships) => {
  repeat(find('buttons'), 'button', leaderships, (button, led, index) => {
    button.style.gridColumn = `${barColumn(index)} / span 2`;
    button.title = describeLeadership(led);
    button.setAttribute('aria-pressed', led.term === selectedTerm);
    button.onclick = () => {
      selectedTerm = led.term === selectedTerm ? undefined : led.term;
      drawButtons(leaderships);
    };
  });
  const selected = leaderships.find((led) => led.term === selectedTerm);
  put(find('selected'), selected ? describeLeadership(selected) : '');
};

const showTimeline = (status) => {
  const unnamed = [leadershipsOf(status), status.candidates ?? []];
  const nameOf = laneNamer(...unnamed);
  const [leaderships, candidates] = unnamed.map((all) => all.map((one) => ({ ...one, name: nameOf(one) })));
  find('timeline').hidden = leaderships.length === 0;
  find('chart').style.setProperty('--columns', leaderships.map(columnsOf).join(' '));
  put(find('churn'), summarizeChurn(leaderships, status.outdated ? null : status.now));

  drawChanges(leaderships);
  drawLanes(leaderships, candidates);
  drawButtons(leaderships);
  drawTrack(find('ticks'), leaderships.flatMap(({ from }, index) => (from ? [{ column: barColumn(index), text: time(from) }] : [])));
  put(find('now'), status.outdated ? time(status.now) : 'now');
  hideCrowdedLabels();
};
