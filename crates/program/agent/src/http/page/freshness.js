
// Requests /status every second while the page is visible, and decides how much of the last answer still holds.
// Everything on the page is drawn from the result.

const INTERVAL_MS = 1000;
// A suspended agent keeps connections open without a response.
const TIMEOUT_MS = 5000;
// A slower answer says nothing about the present, and neither does the answer before it.
const SLOW_MS = 3000;

const election = new URLSearchParams(location.search).get('election');
// The last status, and when it came.
let latest;
let answered = new Date();
// What went wrong with the last request, or null if it succeeded.
let failure = null;

const withoutLeader = (one) => ({ ...one, leader: null, leaderUnknown: true, notRenewedMs: null, work: null });

const pastOf = (one) => ({ ...withoutLeader(one), phase: 'unknown', backsOff: false, pause: null, failures: null });

// Keeps only the past. `outdated` says why.
const withoutPresent = (status, outdated) => ({
  ...pastOf(status),
  outdated,
  voterChange: null,
  voter: [],
  candidates: [],
  elections: status.elections?.map(pastOf),
});

// What is said of a leader in place of "leads", if its lease is ending or may not be renewed.
const doubtAbout = ({ role, phase, validityRemainingMs, notRenewedMs }, ttlMs, isCutOff) => {
  const late = (ms) => `has not renewed for ${seconds(ms)}`;
  if (role !== 'leader') return notRenewedMs ? late(notRenewedMs) : isCutOff && 'may still lead';
  if (phase === 'jeopardy') return 'is in jeopardy, and must stop its work';
  if (phase === 'stopping') return 'is stepping down';
  if (isCutOff) return 'cannot renew its lease';
  // No renewal interval is that long.
  return validityRemainingMs < ttlMs / 2 && late(ttlMs - validityRemainingMs);
};

const withDoubts = (status) => {
  const isCutOff = lackOfQuorum(status) !== '';
  const judge = (one) => {
    // A candidate without a quorum cannot tell a leader that has stopped from renewals that it does not see.
    if (isCutOff && one.notRenewedMs) return withoutLeader(one);
    return { ...one, doubt: one.leader && doubtAbout(one, status.ttlMs, isCutOff) };
  };
  return { ...judge(status), elections: status.elections?.map(judge) };
};

const isAnswerOverdue = () => Date.now() - answered >= INTERVAL_MS + SLOW_MS;

const render = () => {
  const isFresh = failure === null && !isAnswerOverdue();
  const outdated = isFresh ? '' : failure || `No answer since ${time(answered)}.`;
  if (latest) draw(isFresh ? withDoubts(latest) : withoutPresent(latest, outdated));
  else if (outdated) {
    headline('The leader is unknown', election ?? 'Quorate', true);
    put(find('problem'), outdated);
  }
};

// Another service or a proxy may answer with 200. What cannot be drawn must not replace the last status.
const show = (status, tookMs = 0) => {
  const before = [latest, answered];
  try {
    if (typeof status.identity !== 'string') throw new TypeError();
    [latest, answered] = [status, new Date()];
    failure = tookMs < SLOW_MS ? null : `Answers take over ${seconds(SLOW_MS)}, too long to show who leads now.`;
    render();
  } catch {
    [latest, answered] = before;
    failure = `No status since ${time(answered)}: the answer is not Quorate's.`;
    render();
  }
};

// Only Quorate's own refusal is worth reading. A proxy's error page is not.
const describeRefusal = async (answer) => {
  const text = await answer.text();
  if (answer.status === 404 && text.startsWith('this candidate')) return `T${text.slice(1).trim()}.`;
  return `No answer since ${time(answered)} (HTTP ${answer.status}).`;
};

const ask = async () => {
  const asked = Date.now();
  try {
    const answer = await fetch(`status${election === null ? '' : address(election)}`, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (answer.ok) return show(await answer.json(), Date.now() - asked);
    failure = await describeRefusal(answer);
  } catch {
    failure = '';
  }
  return render();
};

const keepAsking = async () => {
  try {
    if (!document.hidden) await ask();
  } finally {
    setTimeout(keepAsking, INTERVAL_MS);
  }
};

find('all').hidden = election === null;
find('filter').addEventListener('input', render);
document.addEventListener('visibilitychange', () => {
  render();
  if (!document.hidden) ask();
});
// An answer also grows old while the next request hangs.
setInterval(() => !document.hidden && isAnswerOverdue() && render(), INTERVAL_MS / 2);
keepAsking();
