// Shows the status of an election or a set, as far as freshness.js vouches for it. The candidate judges what is
// wrong, by the same rules as `quorate status`.

// More rows would only cost time: the filter finds the other elections.
const MAX_ROWS = 200;
// How many elections or pauses a summary names.
const MAX_NAMED = 3;

// Natural sort order: "shard-2" comes before "shard-10".
const order = new Intl.Collator(undefined, { numeric: true });
const called = (leader) => leader.identity ?? 'a candidate without a name';
const whole = (place) => (place.cluster ? `${called(place)} in ${place.cluster}` : called(place));
const seconds = (ms) => `${Math.floor(ms / 1000)} s`;
const lines = (...texts) => texts.filter(Boolean).join('\n');
const namesOf = (elections) => {
  const more = elections.length - MAX_NAMED;
  return `${elections.slice(0, MAX_NAMED).map((one) => one.election).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
};
// The name of a slot is the election's name, a no-break space and the slot's number.
const address = ({ election, slot }) => `?election=${encodeURIComponent(election.split('\u00a0')[0])}${slot === undefined ? '' : `&slot=${slot}`}`;

const end = (led, { leader, notRenewedMs }) => {
  if (led.to) return time(led.to);
  if (led.endedBefore) return `${time(led.endedBefore)} or earlier`;
  return led.term === leader?.term && !notRenewedMs ? 'now' : 'unknown';
};

const holder = (voter, status) => {
  // A leader still counts the last renewal of a voter that has fallen silent.
  if (!voter.reachable) return 'unknown';
  if (voter.holdsLeader && status.leader) return [called(status.leader), status.doubt ? 'name' : 'name good'];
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
  document.title = document.hidden ? about : `${text.replaceAll('\n', '. ')}: ${about}`;
  put(find('election'), about);
  put(find('leader'), text, isBad ? 'bad' : '');
};

const describePause = ({ pause }) => (
  pause ? `Paused by ${pause.by} until ${time(pause.until)}${pause.reason ? `: ${pause.reason}` : ''}` : ''
);

const showChange = (change) => {
  const [from, to] = [change?.from.join(', '), change?.to.join(', ')];
  put(find('change'), {
    prepared: `The voters are to change from ${from} to ${to}. The former ones decide until you run quorate change-voters. This candidate needs a majority of both lists.`,
    joint: `The voters are changing from ${from} to ${to}. A leader needs a majority of each list.`,
    finished: `The voters have changed from ${from} to ${to}. Lock out old candidates, then remove formerVoters.`,
  }[change?.stage] ?? '');
};

const isHealthy = ({ doubt, workProblem }) => !doubt && !workProblem;

const describeRevision = ({ name, standing }) => ({
  pending: `revision ${name} waits for a trial`,
  trial: `revision ${name} is on trial`,
  failed: `revision ${name} has failed`,
  untried: `revision ${name} is untried`,
}[standing]);

const failedOrExited = ({ last }) => (last.ended === 'resigned' ? 'exited' : 'failed');

const describeFailures = ({ failures, leader }) => {
  if (!failures) return '';
  const { count, last, reason, isOngoing } = failures;
  const often = count > 1 ? `at least ${count} times in five minutes, last at` : 'at';
  return `The work ${failedOrExited(failures)} ${often} ${time(last.to)} on ${whole(last)}: ${reason}.${leader && !isOngoing ? ' It runs again.' : ''}`;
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

const heldSlot = (candidate) => (candidate?.slot === undefined ? '' : `holds slot ${candidate.slot}`);

// `describe` says what a candidate does as the leader of these elections. If `isUnsure`, any other candidate may lead.
const showCandidates = ({ candidates = [], elections: set }, elections, describe, isUnsure) => {
  const leaders = elections.map((election) => leaderAmong(candidates, election));
  // A crashed process stays listed for a while next to its successor at the same address.
  const isReplaced = (one) => one.address && !one.isOwn && !leaders.includes(one) && candidates.some((other) => (
    other.address === one.address && other.identity === one.identity && one.silentMs && !other.silentMs
  ));
  const sorted = candidates.filter((one) => !isReplaced(one)).sort((a, b) => order.compare(a.identity, b.identity));
  fill('candidates', sorted.map((one) => {
    const led = elections.filter((_, index) => leaders[index] === one);
    const role = led.length ? describe(led) : heldSlot(one);
    const silence = !led.length && !one.isOwn && one.silentMs && `silent; its last status is at least ${seconds(one.silentMs)} old`;
    const obstacle = role ? `${role}${led.some(({ doubt }) => doubt) ? ';' : ', but'} ${one.unable}` : `cannot lead: ${one.unable}`;
    const revision = one.revision && describeRevision(one.revision);
    const otherwise = isUnsure && !one.isOwn ? 'unknown' : 'standby';
    // In a single election, `unable` already describes a candidate that backs off.
    const recent = one.unable && !set ? [] : elections.filter(({ failures }) => failures?.identities.includes(one.identity));
    const ongoing = recent.filter(({ failures }) => failures.isOngoing);
    const failed = ongoing.length ? ongoing : recent;
    const failure = failed.length && `its work ${failedOrExited(failed[0].failures)} recently${set ? ` in ${namesOf(failed)}` : ''}`;
    const crash = one.standbyExitCode && `its command failed recently as a standby (exit code ${one.standbyExitCode})`;
    const text = [silence || (one.unable ? obstacle : role || otherwise), failure, crash, revision].filter(Boolean).join('; ');
    const isBad = silence || crash || ongoing.length || one.unable || one.revision?.standing === 'failed' || !led.every(isHealthy);
    const usual = role ? 'good' : '';
    return [
      [one.isOwn ? `${one.identity} (this one)` : one.identity, 'name'],
      [text, isBad ? 'bad' : usual],
      [one.address ?? '', 'name'],
      String(one.priority),
    ];
  }));
};

// Plain words for an event with its reason, or for an event alone.
const DETAILS = new Map(Object.entries({
  'elected released': 'the last leader released the lease',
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

// Plain words for the reason why a leadership is in jeopardy, or lost.
const ENDS = new Map(Object.entries({
  lapsed: 'the leader could not renew its lease in time',
  lost: 'the voters refused to renew the lease',
  clock_diverged: "the leader's clocks disagreed",
  clock_stood: "the leader's clocks stood still",
}));

const detail = ({ event, reason, term, leader }) => {
  if (event === 'leader-changed') return [`to ${term == null ? 'no known leader' : called({ identity: leader })}`, 'name'];
  const stop = event === 'jeopardy' ? 'the work must stop' : '';
  return DETAILS.get(`${event} ${reason}`) ?? DETAILS.get(event) ?? ENDS.get(reason) ?? reason ?? stop;
};

// Renders the status of a single election.
const showOne = (status) => {
  const { leader, leaderUnknown, overview, voter: voters } = status;
  headline(overview.headline, status.election, overview.isFault);
  const role = status.role !== 'leader' && heldSlot(status.candidates?.find((one) => one.isOwn)) || status.role;
  put(find('candidate'), `seen from ${status.identity}${status.outdated ? '' : ` (${role})`}`);
  put(find('problem'), overview.problem ?? '');
  put(find('failures'), describeFailures(status));
  put(find('pause'), describePause(status));
  const left = status.leaseRemainingMs;
  const silent = voters.filter((voter) => !voter.reachable).length;
  const holding = voters.filter((voter) => voter.reachable && voter.holdsLeader).length;
  const since = status.history?.find((led) => led.term === leader?.term)?.from;
  list(leader ? [
    ['Leads since', since && time(since)],
    ['Lease', `ends in ${(left / 1000).toFixed(1)} s unless it is renewed`],
    ['Work', status.notRenewedMs ? null : status.work],
    ['Held by', `${holding} of ${voters.length} voters${silent ? `, ${silent} unknown` : ''}`],
    ['Term', leader.term],
    ['Address', leader.address],
    ['Cluster', leader.cluster],
    ['Node', leader.node],
  ] : []);
  find('lease').hidden = !leader;
  // Any value below `low` takes the colour of a warning.
  find('lease').low = status.doubt ? 0.99 : 0;
  find('lease').value = left / status.ttlMs;
  find('elections').hidden = true;
  showCandidates(status, [status], () => status.doubt ?? 'leads', leaderUnknown);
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
    [led.ended ? reasonOf(led) : '', 'name'],
    String(led.term),
  ]));
  fill('changes', [...status.lastTransitions].reverse().map((change) => [
    time(change.at),
    change.event,
    detail(change),
    String(change.term ?? ''),
  ]));
};

// A line for each text that `describe` returns, after the names of its elections.
const grouped = (elections, describe) => {
  const groups = [...Map.groupBy(elections, describe)];
  const rest = groups.slice(MAX_NAMED).flatMap(([, some]) => some);
  const named = groups.slice(0, MAX_NAMED).map(([text, some]) => `${namesOf(some)}: ${text}`);
  return lines(...named, rest.length && `Also ${namesOf(rest)}.`);
};

const WITHOUT_LEADER = { unknown: 'unknown', vacant: 'nobody', paused: 'nobody', free: 'free' };
const lacksLeader = ({ condition }) => condition === 'vacant' || condition === 'unknown';

// Renders the status of a set of elections.
const showSet = (status) => {
  const elections = status.elections.toSorted((a, b) => order.compare(a.election, b.election));
  const share = (some) => `${some.length} of ${elections.length}`;
  const { overview, findings } = status;
  headline(overview.headline, 'Quorate', overview.isFault);
  const led = elections.filter((one) => one.role === 'leader');
  const isSure = elections.length && !status.outdated && !led.some((one) => one.doubt);
  put(find('candidate'), `seen from ${status.identity}${isSure ? ` (leads ${share(led)})` : ''}`);

  put(find('problem'), overview.problem ?? '');
  put(find('failures'), lines(...findings.flatMap(({ isFault, details }) => (isFault ? details : []))));
  put(find('pause'), grouped(elections.filter((one) => one.pause), describePause));
  // Clear the single-election view, which an earlier process at this address may have filled.
  list([]);
  find('lease').hidden = true;
  ['voters', 'history', 'changes'].forEach((id) => fill(id, []));
  showCandidates(status, elections, (own) => {
    const [steady, unsteady] = [own.filter((one) => !one.doubt), own.filter((one) => one.doubt)];
    const parts = [steady.length && `leads ${share(steady)}`, unsteady.length && `${unsteady[0].doubt} in ${share(unsteady)}`];
    return parts.filter(Boolean).join('; ');
  }, elections.some((one) => one.leaderUnknown));

  const rowOf = (one) => {
    const leader = one.leader ? [whole(one.leader), one.doubt].filter(Boolean).join(' ') : WITHOUT_LEADER[one.condition];
    const note = lines(one.workProblem, describeFailures(one), describePause(one));
    // A process stays out of the slots that it does not need.
    const phase = one.slot !== undefined && one.phase === 'resigned' ? 'standby' : one.phase;
    return [
      [one.election, 'name', address(one)],
      [leader, lacksLeader(one) || !isHealthy(one) ? 'name bad' : 'name'],
      [one.backsOff ? 'waits to restart' : phase],
      [note, one.failures?.isOngoing || one.workProblem ? 'name bad' : 'name'],
      [String(one.leader?.term ?? '')],
    ];
  };
  // Faults come first, or the limit on the rows could hide them. Then come past failures and pauses.
  const rank = (one) => {
    if (lacksLeader(one) || !isHealthy(one) || one.failures?.isOngoing) return 0;
    return one.failures || one.pause ? 1 : 2;
  };
  const wanted = find('filter').value.trim().toLowerCase();
  const found = elections.toSorted((a, b) => rank(a) - rank(b)).map(rowOf)
    .filter((row) => row.slice(0, -1).some(([text]) => text.toLowerCase().includes(wanted)));
  fill('elections', found.slice(0, MAX_ROWS));
  find('elections').hidden = elections.length === 0;
  put(find('shown'), `${share(found.slice(0, MAX_ROWS))} are shown`);
};

const draw = (status) => {
  showChange(status.voterChange);
  showVoterProblems(status);
  if (status.elections) showSet(status);
  else showOne(status);
  showTimeline(status);
};

