
// Requests /status every second while the page is visible, and decides how much of the last answer still holds.
// Everything on the page is drawn from the result.

const INTERVAL_MS = 1000;
// A suspended agent keeps connections open without a response.
const TIMEOUT_MS = 5000;
// An older answer says nothing about the present.
const FRESH_MS = 3000;

const election = new URLSearchParams(location.search).get('election');
// The last status, and when it came.
let latest;
let answered = new Date();
// What went wrong with the last request, or null if it succeeded.
let failure = null;

const withoutLeader = (one) => ({ ...one, leader: null, leaderUnknown: true, notRenewedMs: null, work: null });

// Keeps only the past. `outdated` says why.
const withoutPresent = (status, outdated) => ({
  ...withoutLeader(status),
  outdated,
  pause: null,
  voterChange: null,
  voter: [],
  candidates: [],
  elections: status.elections?.map((one) => ({ ...withoutLeader(one), phase: 'unknown' })),
});

// A candidate without a quorum cannot tell a leader that has stopped from renewals that it does not see.
const withoutBlame = (status) => {
  if (!lackOfQuorum(status)) return status;
  const judge = (one) => (one.notRenewedMs ? withoutLeader(one) : one);
  return { ...judge(status), elections: status.elections?.map(judge) };
};

const render = () => {
  const isFresh = failure === null && Date.now() - answered < FRESH_MS;
  const outdated = isFresh ? '' : failure || `No answer since ${time(answered)}.`;
  if (latest) draw(isFresh ? withoutBlame(latest) : withoutPresent(latest, outdated));
  else if (outdated) {
    headline('The leader is unknown', election ?? 'Quorate', true);
    put(find('problem'), outdated);
  }
};

const show = (status) => {
  [latest, answered, failure] = [status, new Date(), null];
  render();
};

// Only Quorate's own refusal is worth reading. A proxy's error page is not.
const describeRefusal = async (answer) => {
  const text = await answer.text();
  if (answer.status === 404 && text.startsWith('this candidate')) return `T${text.slice(1).trim()}.`;
  return `No answer since ${time(answered)} (HTTP ${answer.status}).`;
};

const ask = async () => {
  try {
    const answer = await fetch(`status${election === null ? '' : address(election)}`, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (answer.ok) return show(await answer.json());
    failure = await describeRefusal(answer);
  } catch {
    failure = '';
  }
  return render();
};

const keepAsking = async () => {
  if (!document.hidden) await ask();
  setTimeout(keepAsking, INTERVAL_MS);
};

find('all').hidden = election === null;
find('filter').addEventListener('input', render);
document.addEventListener('visibilitychange', () => {
  render();
  if (!document.hidden) ask();
});
// An answer also grows old while the next request hangs.
setInterval(() => document.hidden || Date.now() - answered < FRESH_MS || render(), INTERVAL_MS / 2);
keepAsking();
