// Shows /status, and requests it again every second while the page is visible.
'use strict';

const INTERVAL_MS = 1000;
// A suspended agent keeps connections open without a response.
const TIMEOUT_MS = 5000;
// More rows would only cost time: the filter finds the other elections.
const MAX_ROWS = 200;
const FAILURES_SHOWN_MS = 5 * 60 * 1000;
const HIDDEN_LEADER = 'Voters that do not answer this candidate may have a leader.';
const RESERVED = "Held on the former server of a voter's address. If the move is intended, stop that server.";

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
// Natural sort order: "shard-2" comes before "shard-10".
const order = new Intl.Collator(undefined, { numeric: true });
const called = (leader) => leader.identity ?? 'a candidate without a name';
const whole = (place) => (place.cluster ? `${called(place)} in ${place.cluster}` : called(place));
const address = (election) => `?election=${encodeURIComponent(election)}`;

const end = (led, leader) => {
  if (led.to) return time(led.to);
  if (led.endedBefore) return `${time(led.endedBefore)} or earlier`;
  return led.term === leader?.term ? 'now' : 'unknown';
};

const CONTAINER_KILLED = 'container killed';

const whyEnded = ({ ended, by, exitCode, cutOff }, reason = ended) => {
  const result = [
    exitCode !== undefined && ended !== 'completed' && `exit code ${exitCode}`,
    cutOff && (cutOff === CONTAINER_KILLED ? cutOff : `cut off: ${cutOff}`),
  ].filter(Boolean).join(', ');
  return [reason, by && `by ${by}`, result && `(${result})`].filter(Boolean).join(' ');
};

const holder = (voter, status) => {
  if (voter.holdsLeader) return [called(status.leader), 'name good'];
  if (!voter.reachable) return 'unknown';
  if (voter.reserved) return ['somebody on the former server', 'bad'];
  if (voter.foreignKey) return ['another client', 'bad'];
  return status.leaderUnknown ? 'unknown' : 'nobody';
};

const state = (voter) => {
  if (voter.error) return [voter.error, 'bad'];
  if (!voter.reachable) return ['does not answer', 'bad'];
  return voter.standing === 'joining' ? 'new or lost its data, cannot vote yet' : 'can vote';
};

const headline = (text, about) => {
  document.title = `${text}: ${about}`;
  put(find('election'), about);
  put(find('leader'), text);
};

const showPause = (pause) => {
  const why = pause?.reason ? `: ${pause.reason}` : '';
  put(find('pause'), pause ? `Paused by ${pause.by} until ${time(pause.until)}${why}` : '');
};

const showChange = (change) => {
  const [from, to] = [change?.from.join(', '), change?.to.join(', ')];
  put(find('change'), {
    prepared: `The voters are to change from ${from} to ${to}. The former ones decide until you run quorate change-voters. This candidate needs a majority of both lists.`,
    joint: `The voters are changing from ${from} to ${to}. A leader needs a majority of each list.`,
    finished: `The voters have changed from ${from} to ${to}. Lock out old candidates, then remove formerVoters.`,
  }[change?.stage] ?? '');
};

// Describes the missing quorum if too few voters of a required list respond.
const lackOfQuorum = ({ voter: voters, voterChange: change }) => {
  const all = voters.map((voter) => voter.name);
  const lists = { prepared: [change?.from, change?.to], joint: [change?.from, change?.to] }[change?.stage] ?? [all];
  return lists.map((names) => {
    const answering = voters.filter((voter) => voter.reachable && names.includes(voter.name)).length;
    const [needed, which] = [Math.floor(names.length / 2) + 1, change ? ` (${names.join(', ')})` : ''];
    return answering < needed ? `${answering} of ${names.length} voters${which} answer, and a leader needs ${needed}` : '';
  }).find(Boolean) ?? '';
};

// A leader that publishes no work state counts as working.
const isWorking = ({ work }) => work == null || work === 'ready';

const describeRevision = ({ name, standing }) => ({
  pending: `revision ${name} waits for a trial`,
  trial: `revision ${name} is on trial`,
  failed: `revision ${name} has failed`,
  untried: `revision ${name} is untried`,
}[standing]);

// Leaderships whose work has failed in the last five minutes.
const recentFailures = ({ history = [], now = Date.now() }) => (
  history.filter((led) => led.ended === 'failed' && new Date(now) - new Date(led.to) < FAILURES_SHOWN_MS).length
);

const workProblem = (status) => {
  const failures = recentFailures(status);
  return [
    isWorking(status) ? '' : `The leader's work is not ready: its state is ${status.work}.`,
    failures > 1 ? `The work has failed ${failures} times in the last five minutes.` : '',
  ].filter(Boolean).join(' ');
};

// `leading` says what a candidate leads, if anything, and `works` whether that work is ready. If `isUnsure`,
// any other candidate may lead.
const showCandidates = ({ identity, candidates = [] }, leading, works, isUnsure) => {
  const sorted = [...candidates].sort((a, b) => order.compare(a.identity, b.identity));
  const rows = sorted.map((one) => {
    const role = leading(one.identity);
    const obstacle = role ? `${role}, but ${one.unable}` : `cannot lead: ${one.unable}`;
    const revision = one.revision && describeRevision(one.revision);
    const otherwise = isUnsure && one.identity !== identity ? 'unknown' : 'standby';
    const text = [one.unable ? obstacle : role || otherwise, revision].filter(Boolean).join('; ');
    const isBad = one.unable || one.revision?.standing === 'failed' || (role && !works(one.identity));
    const usual = role ? 'good' : '';
    return [
      [one.identity === identity ? `${identity} (this one)` : one.identity, 'name'],
      [text, isBad ? 'bad' : usual],
      one.address ?? '',
      String(one.priority),
    ];
  });

  // A crashed process stays listed for a while next to its restarted namesake, which would look like two leaders.
  fill('candidates', [...new Map(rows.map((row) => [JSON.stringify(row), row])).values()]);
};

// Plain words for an event with its reason, or for an event alone.
const DETAILS = new Map(Object.entries({
  'elected released': 'after a handover',
  'elected expired': 'after the last lease expired',
  'elected vacant': 'nobody held the lease',
  'epoch-reset first': 'the voters had no data',
  'epoch-reset forgotten': 'a majority lost its data',
  'inert ended': 'no longer',
  released: 'gave up the lease',
  safe: 'renewals succeed again',
  quorum: 'a majority responds',
  'no-quorum': 'no majority responds',
}));

const detail = ({ event, reason, term, leader }) => {
  if (event === 'leader-changed') return [`to ${term == null ? 'no known leader' : called({ identity: leader })}`, 'name'];
  const stop = event === 'jeopardy' ? 'the work must stop' : '';
  return DETAILS.get(`${event} ${reason}`) ?? DETAILS.get(event) ?? ENDS.get(reason) ?? reason ?? stop;
};

// Renders the status of a single election.
const showOne = (status) => {
  const { leader, leaderUnknown, voter: voters } = status;
  const reserved = voters.some((voter) => voter.reserved);
  const withoutLeader = leaderUnknown || reserved ? 'The leader is unknown' : 'Nobody leads';
  headline(leader ? `${called(leader)} leads` : withoutLeader, status.election);
  put(find('candidate'), `seen from ${status.identity} (${status.role})`);
  put(find('problem'), lackOfQuorum(status) || (reserved && RESERVED) || (leaderUnknown && HIDDEN_LEADER) || workProblem(status));
  showPause(status.pause);
  const left = status.leaseRemainingMs;
  const silent = voters.filter((voter) => !voter.reachable && !voter.holdsLeader).length;
  list(leader ? [
    ['Lease', `ends in ${(left / 1000).toFixed(1)} s unless it is renewed`],
    ['Work', status.work],
    ['Held by', `${voters.filter((voter) => voter.holdsLeader).length} of ${voters.length} voters${silent ? `, ${silent} unknown` : ''}`],
    ['Term', leader.term],
    ['Address', leader.address],
    ['Cluster', leader.cluster],
    ['Node', leader.node],
  ] : []);
  find('lease').hidden = !leader;
  find('lease').value = left / status.ttlMs;
  showCandidates(status, (identity) => (identity === leader?.identity ? 'leads' : ''), () => isWorking(status), leaderUnknown);
  fill('voters', voters.map((voter) => [
    [voter.name, 'name'],
    holder(voter, status),
    state(voter),
    voter.roundTripMs == null || !voter.reachable ? '' : `${voter.roundTripMs} ms`,
  ]));
  fill('history', [...status.history ?? []].reverse().map((led) => [
    [whole(led), 'name'],
    time(led.from),
    end(led, leader),
    [whyEnded(led), 'name'],
    String(led.term),
  ]));
  fill('changes', [...status.lastTransitions].reverse().map((change) => [
    time(change.at),
    change.event,
    detail(change),
    String(change.term ?? ''),
  ]));
};

// Renders the status of a set of elections.
const showSet = (status) => {
  const { identity, elections } = status;
  const led = elections.filter((election) => election.role === 'leader').length;
  const paused = elections.filter((election) => election.phase === 'paused').length;
  const isUnknown = (one) => one.leaderUnknown || (one.reserved && !one.leader);
  const unknown = elections.filter(isUnknown).length;
  const without = elections.filter((one) => !one.leader && !isUnknown(one) && one.phase !== 'paused').length;
  const others = paused ? `Paused: ${paused} of ${elections.length}` : 'Every election has a leader';
  const lacking = [
    without && `Without a leader: ${without} of ${elections.length}`,
    unknown && `Leader unknown: ${unknown} of ${elections.length}`,
  ].filter(Boolean).join('. ');
  headline(lacking || others, 'Quorate');
  put(find('candidate'), `seen from ${identity} (leads ${led} of ${elections.length})`);
  const unready = elections.filter((election) => !isWorking(election));
  const problem = unready.length ? `Work that is not ready: ${unready.length} of ${elections.length}` : '';
  const reserved = elections.some((election) => election.reserved);
  put(find('problem'), (reserved && RESERVED) || (unknown ? HIDDEN_LEADER : problem));
  // Clear the single-election view, which an earlier process at this address may have filled.
  list([]);
  find('lease').hidden = true;
  ['voters', 'history', 'changes'].forEach((id) => fill(id, []));
  showCandidates(status, (name) => {
    const share = elections.filter((election) => election.leader?.identity === name).length;
    return share ? `leads ${share} of ${elections.length}` : '';
  }, (name) => !unready.some((election) => election.leader?.identity === name), unknown > 0);
  const wanted = find('filter').value.toLowerCase();
  const leaderText = (one) => (isWorking(one) ? whole(one.leader) : `${whole(one.leader)}, work ${one.work}`);
  const noLeaderText = (one) => (isUnknown(one) ? 'unknown' : 'nobody');
  const texts = (one) => [one.election, one.leader ? leaderText(one) : noLeaderText(one), one.phase];
  const found = elections.filter((one) => texts(one).some((text) => text.toLowerCase().includes(wanted)));
  found.sort((a, b) => order.compare(a.election, b.election));
  fill('elections', found.slice(0, MAX_ROWS).map((one) => [
    [one.election, 'name', address(one.election)],
    [texts(one)[1], one.leader && isWorking(one) ? 'name' : 'bad'],
    one.phase,
    String(one.leader?.term ?? ''),
  ]));
  find('elections').hidden = false;
  put(find('shown'), `${Math.min(found.length, MAX_ROWS)} of ${elections.length} are shown`);
};

let latest;
const show = (status) => {
  latest = status;
  showChange(status.voterChange);
  if (status.elections) showSet(status);
  else showOne(status);
  showTimeline(status);
};
find('filter').addEventListener('input', () => show(latest));

let answered = new Date();
const ask = async () => {
  try {
    const election = new URLSearchParams(location.search).get('election');
    find('all').hidden = election === null;
    const answer = await fetch(`status${election === null ? '' : address(election)}`, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (answer.ok) show(await answer.json());
    else put(find('problem'), await answer.text());
    answered = new Date();
  } catch {
    put(find('problem'), `No answer since ${answered.toLocaleTimeString()}: this page may be out of date`);
    put(find('now'), answered.toLocaleTimeString());
    hideCrowdedLabels();
  }
};

const keepAsking = async () => {
  if (!document.hidden) await ask();
  setTimeout(keepAsking, INTERVAL_MS);
};
document.addEventListener('visibilitychange', () => document.hidden || ask());
keepAsking();
