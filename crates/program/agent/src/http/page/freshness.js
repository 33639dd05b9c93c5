
// Requests /status every second while the page is visible, and decides how much of the last answer still holds.
// Everything on the page is drawn from the result.

const INTERVAL_MS = 1000;
// A suspended process keeps connections open without a response.
const TIMEOUT_MS = 5000;
// After a slower answer, the page says for `SLOW_WARNING_MS` that it may lag behind.
const SLOW_MS = 2000;
const SLOW_WARNING_MS = 30_000;
// An answer may be as old as its request took, and is shown until the next request times out.
const MAX_LAG_MS = 2 * TIMEOUT_MS + INTERVAL_MS;
// How many answers in succession must follow a timeout. Otherwise the headline would change with each request.
const ANSWERS_AFTER_TIMEOUT = 2;

const election = new URLSearchParams(location.search).get('election');
// The last status, and when it came.
let latest;
let answered = new Date();
let lastSlowAnswer = 0;
let missingAnswers = 0;
// What went wrong with the last request, or null if it succeeded.
let failure = null;

const withoutLeader = (one) => ({ ...one, condition: 'unknown', leader: null, leaderUnknown: true, notRenewedMs: null, work: null });

const pastOf = (one) => (
  { ...withoutLeader(one), phase: 'unknown', backsOff: false, pause: null, failures: null, doubt: null, workProblem: null }
);

// Keeps only the past. `outdated` says why.
const withoutPresent = (status, outdated) => ({
  ...pastOf(status),
  outdated,
  overview: { headline: status.elections ? 'The leaders are unknown' : 'The leader is unknown', isFault: true, problem: outdated },
  findings: [],
  voterChange: null,
  voter: [],
  candidates: [],
  elections: status.elections?.map(pastOf),
});

// A candidate that is cut off still reports the last leader that it saw, while the condition is already unknown.
const withoutUnknownLeaders = (status) => {
  const known = (one) => (one.condition === 'unknown' ? withoutLeader(one) : one);
  return { ...known(status), elections: status.elections?.map(known) };
};

const isAnswerOverdue = () => Date.now() - answered >= INTERVAL_MS + TIMEOUT_MS;

const render = () => {
  const isFresh = failure === null && !isAnswerOverdue();
  const outdated = isFresh ? '' : failure || `No answer since ${time(answered)}.`;
  const isSlow = isFresh && Date.now() - lastSlowAnswer < SLOW_WARNING_MS;
  put(find('lag'), isSlow ? `Answers are slow, so this page may be up to ${seconds(MAX_LAG_MS)} behind.` : '');
  if (latest) draw(isFresh ? withoutUnknownLeaders(latest) : withoutPresent(latest, outdated));
  else if (outdated) {
    headline('The leader is unknown', election ?? 'Quorate', true);
    put(find('problem'), outdated);
  }
};

// Another service or a proxy may answer with 200. What cannot be drawn must not replace the last status.
const show = (status, tookMs = 0) => {
  const before = [latest, answered];
  try {
    if (typeof status.overview.headline !== 'string') throw new TypeError();
    [latest, answered] = [status, new Date()];
    if (tookMs >= SLOW_MS) lastSlowAnswer = Date.now();
    missingAnswers = Math.max(0, missingAnswers - 1);
    failure = missingAnswers ? 'Answers come too seldom to show who leads now.' : null;
    render();
  } catch {
    [latest, answered] = before;
    failure = `No status since ${time(answered)}: the answer is not Quorate's, or comes from an older version.`;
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
    const answer = await fetch(`status${location.search}`, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (answer.ok) return show(await answer.json(), Date.now() - asked);
    failure = await describeRefusal(answer);
  } catch (error) {
    if (error.name === 'TimeoutError') missingAnswers = ANSWERS_AFTER_TIMEOUT;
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
