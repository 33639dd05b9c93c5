// Shows the status of an election or a set, as far as freshness.js vouches for it.

// More rows would only cost time: the filter finds the other elections.
const MAX_ROWS = 200;
const FAILURES_SHOWN_MS = 5 * 60 * 1000;
const HIDDEN_LEADER = 'This candidate has no recent answer from enough voters to rule out a leader.';
const TOO_FEW_CAN_VOTE = 'Too few voters can vote yet in an election. A running candidate lets them join within one or two TTLs, or logs why not.';
const RESERVED = "Held on the former server of a voter's address. If the move is intended, stop that server.";

// Natural sort order: "shard-2" comes before "shard-10".
const order = new Intl.Collator(undefined, { numeric: true });
const called = (leader) => leader.identity ?? 'a candidate without a name';
const whole = (place) => (place.cluster ? `${called(place)} in ${place.cluster}` : called(place));
const seconds = (ms) => `${Math.floor(ms / 1000)} s`;
const notRenewed = ({ notRenewedMs }) => `has not renewed for ${seconds(notRenewedMs)}`;
const address = (election) => `?election=${encodeURIComponent(election)}`;

const end = (led, { leader, notRenewedMs }) => {
  if (led.to) return time(led.to);
  if (led.endedBefore) return `${time(led.endedBefore)} or earlier`;
  return led.term === leader?.term && !notRenewedMs ? 'now' : 'unknown';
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
  if (voter.holdsLeader && status.leader) return [called(status.leader), status.notRenewedMs ? 'name' : 'name good'];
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

// An agent's overview knows no standing.
const canVote = (voter) => voter.reachable && voter.standing !== 'joining';

const showVoterProblems = ({ voter: voters = [] }) => {
  const troubled = voters.filter((voter) => voter.error || !canVote(voter));
  put(find('trouble'), troubled.map((voter) => `Voter ${voter.name}: ${[state(voter)].flat()[0]}`).join('\n'));
};

const headline = (text, about, isBad) => {
  // A hidden page asks nothing, so its tab claims nothing.
  document.title = document.hidden ? about : `${text}: ${about}`;
  put(find('election'), about);
  put(find('leader'), text, isBad ? 'bad' : '');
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
const lackOfQuorum = ({ voter: voters = [], voterChange: change }) => {
  if (voters.length === 0) return '';
  const all = voters.map((voter) => voter.name);
  const lists = { prepared: [change?.from, change?.to], joint: [change?.from, change?.to] }[change?.stage] ?? [all];
  return lists.map((names) => {
    const answering = voters.filter((voter) => voter.reachable && names.includes(voter.name)).length;
    const [needed, which] = [Math.floor(names.length / 2) + 1, change ? ` (${names.join(', ')})` : ''];
    return answering < needed ? `${answering} of ${names.length} voters${which} answer, and a leader needs ${needed}` : '';
  }).find(Boolean) ?? '';
};

// Why nobody can be elected although a quorum responds, in the words of `quorate status`.
const lackOfVotes = ({ voter: voters = [], quorum }) => (
  voters.length && voters.filter(canVote).length < quorum ? TOO_FEW_CAN_VOTE : ''
);

// A leader that publishes no work state counts as working.
const isWorking = ({ work }) => work == null || work === 'ready';

const isHealthy = (election) => isWorking(election) && !election.notRenewedMs;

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

// The candidate that leads an election. Names need not be unique.
const leaderAmong = (candidates, { leader, leaderId, role }) => {
  if (!leader) return undefined;
  if (role === 'leader') return candidates.find((one) => one.isOwn);
  if (leaderId) return candidates.find((one) => one.id === leaderId);
  const named = candidates.filter((one) => !one.isOwn && one.identity === leader.identity);
  const there = named.filter((one) => !one.address || one.address === leader.address);
  return there.find((one) => !one.silentMs) ?? there[0];
};

// `describe` says what a candidate does as the leader of these elections. If `isUnsure`, any other candidate may lead.
const showCandidates = ({ candidates = [] }, elections, describe, isUnsure) => {
  const leaders = elections.map((election) => leaderAmong(candidates, election));
  // A crashed process stays listed for a while next to its successor at the same address.
  const isReplaced = (one) => one.address && !one.isOwn && !leaders.includes(one) && candidates.some((other) => (
    other.address === one.address && other.identity === one.identity && one.silentMs && !other.silentMs
  ));
  const sorted = candidates.filter((one) => !isReplaced(one)).sort((a, b) => order.compare(a.identity, b.identity));
  fill('candidates', sorted.map((one) => {
    const led = elections.filter((_, index) => leaders[index] === one);
    const role = led.length ? describe(led) : '';
    const silence = !role && !one.isOwn && one.silentMs && `silent; its last status is at least ${seconds(one.silentMs)} old`;
    const obstacle = role ? `${role}, but ${one.unable}` : `cannot lead: ${one.unable}`;
    const revision = one.revision && describeRevision(one.revision);
    const otherwise = isUnsure && !one.isOwn ? 'unknown' : 'standby';
    const text = [silence || (one.unable ? obstacle : role || otherwise), revision].filter(Boolean).join('; ');
    const isBad = silence || one.unable || one.revision?.standing === 'failed' || !led.every(isHealthy);
    const usual = role ? 'good' : '';
    return [
      [one.isOwn ? `${one.identity} (this one)` : one.identity, 'name'],
      [text, isBad ? 'bad' : usual],
      one.address ?? '',
      String(one.priority),
    ];
  }));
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
  const otherwise = leaderUnknown || reserved ? 'The leader is unknown' : 'Nobody leads';
  const doing = status.notRenewedMs ? notRenewed(status) : 'leads';
  headline(leader ? `${called(leader)} ${doing}` : otherwise, status.election, !leader || status.notRenewedMs);
  put(find('candidate'), `seen from ${status.identity}${status.outdated ? '' : ` (${status.role})`}`);
  const whyNoLeader = (reserved && RESERVED) || (!leader && lackOfVotes(status)) || (leaderUnknown && HIDDEN_LEADER);
  put(find('problem'), status.outdated || lackOfQuorum(status) || whyNoLeader || workProblem(status));
  showPause(status.pause);
  const left = status.leaseRemainingMs;
  const silent = voters.filter((voter) => !voter.reachable && !voter.holdsLeader).length;
  const since = status.history?.find((led) => led.term === leader?.term)?.from;
  list(leader ? [
    ['Since', since && time(since)],
    ['Lease', `ends in ${(left / 1000).toFixed(1)} s unless it is renewed`],
    ['Work', status.notRenewedMs ? null : status.work],
    ['Held by', `${voters.filter((voter) => voter.holdsLeader).length} of ${voters.length} voters${silent ? `, ${silent} unknown` : ''}`],
    ['Term', leader.term],
    ['Address', leader.address],
    ['Cluster', leader.cluster],
    ['Node', leader.node],
  ] : []);
  find('lease').hidden = !leader;
  // Any value below `low` takes the colour of a warning.
  find('lease').low = status.notRenewedMs ? 0.99 : 0;
  find('lease').value = left / status.ttlMs;
  find('elections').hidden = true;
  showCandidates(status, [status], () => doing, leaderUnknown);
  fill('voters', voters.map((voter) => [
    [voter.name, 'name'],
    holder(voter, status),
    state(voter),
    voter.roundTripMs == null || !voter.reachable ? '' : `${voter.roundTripMs} ms`,
  ]));
  fill('history', [...status.history ?? []].reverse().map((led) => [
    [whole(led), 'name'],
    time(led.from),
    end(led, status),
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
  const late = elections.filter((one) => one.notRenewedMs).length;
  const others = paused ? `Paused: ${paused} of ${elections.length}` : 'Every election has a leader';
  const lacking = [
    without && `Without a leader: ${without} of ${elections.length}`,
    unknown && `Leader unknown: ${unknown} of ${elections.length}`,
    late && `Not renewed: ${late} of ${elections.length}`,
  ].filter(Boolean).join('. ');
  headline(status.outdated ? 'The leaders are unknown' : lacking || others, 'Quorate', status.outdated || lacking);
  put(find('candidate'), `seen from ${identity}${status.outdated ? '' : ` (leads ${led} of ${elections.length})`}`);
  const unready = elections.filter((election) => !isWorking(election));
  const problem = unready.length ? `Work that is not ready: ${unready.length} of ${elections.length}` : '';
  const reserved = elections.some((election) => election.reserved);
  const whyNoLeader = (reserved && RESERVED) || (without && lackOfVotes(status)) || (unknown && HIDDEN_LEADER);
  put(find('problem'), status.outdated || lackOfQuorum(status) || whyNoLeader || problem);
  // Clear the single-election view, which an earlier process at this address may have filled.
  list([]);
  showPause(null);
  find('lease').hidden = true;
  ['voters', 'history', 'changes'].forEach((id) => fill(id, []));
  showCandidates(status, elections, (share) => {
    const overdue = share.find((one) => one.notRenewedMs);
    return `leads ${share.length} of ${elections.length}${overdue ? `, but ${notRenewed(overdue)}` : ''}`;
  }, unknown > 0);
  const wanted = find('filter').value.trim().toLowerCase();
  const leaderText = (one) => {
    if (one.notRenewedMs) return `${whole(one.leader)} ${notRenewed(one)}`;
    return isWorking(one) ? whole(one.leader) : `${whole(one.leader)}, work ${one.work}`;
  };
  const noLeaderText = (one) => (isUnknown(one) ? 'unknown' : 'nobody');
  const texts = (one) => [one.election, one.leader ? leaderText(one) : noLeaderText(one), one.phase];
  const found = elections.filter((one) => texts(one).some((text) => text.toLowerCase().includes(wanted)));
  found.sort((a, b) => order.compare(a.election, b.election));
  fill('elections', found.slice(0, MAX_ROWS).map((one) => [
    [one.election, 'name', address(one.election)],
    [texts(one)[1], one.leader && isHealthy(one) ? 'name' : 'bad'],
    one.phase,
    String(one.leader?.term ?? ''),
  ]));
  find('elections').hidden = false;
  put(find('shown'), `${Math.min(found.length, MAX_ROWS)} of ${elections.length} are shown`);
};

const draw = (status) => {
  showChange(status.voterChange);
  showVoterProblems(status);
  if (status.elections) showSet(status);
  else showOne(status);
  showTimeline(status);
};

