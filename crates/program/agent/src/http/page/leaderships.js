// Works out from /status who led for how long, what lay between, and why each leadership ended. timeline.js draws it.
//
// Terms give the order, because the leaders' clocks may disagree. A duration that is not known is null.

const MAX_LEADERSHIPS = 20;

const elapsed = (from, to) => {
  const ms = Date.parse(to) - Date.parse(from);
  return ms >= 0 ? ms : null;
};

const reasonOf = ({ isUnlisted, explanation, cutOff, cause }, change) => {
  if (isUnlisted) return 'a leader crashed before it could record its name';
  if (!explanation) return 'no reason was recorded';
  const loop = change?.cause === 'restartLoop' ? 'restart loop: ' : '';
  const cut = cutOff && cause.kind !== 'containerKilled' ? `; cut off: ${cutOff}` : '';
  return loop + explanation + cut;
};

const verdictOf = ({ churn, cause }) => {
  if (churn) return 'churn';
  return cause === 'undecided' ? 'undecided' : 'no churn';
};

// The time between a leadership and the next one.
const gapBetween = (led, next) => {
  const measured = next.nobodyLedMs ?? null;
  const recorded = elapsed(led.to, next.from);
  if (!led.to && measured === null || !next.from) return { kind: 'unknown', ms: null };

  // A successor that was cut off measures too much, and one whose clock is ahead records too much.
  const ms = measured === null ? recorded : Math.min(measured, recorded ?? measured);
  return { kind: 'nobody', ms, end: next.from };
};

// The time since the last leadership, which has no known successor.
const gapUntilNow = (led, status) => {
  if (status.leaderUnknown) return { kind: 'unknown', ms: null };
  return { kind: 'nobody', ms: elapsed(led.to, status.now), end: status.now };
};

// Splits a gap into its pauses and the times around them. Voters store no past pauses, so only a candidate that
// ran during a pause knows its length.
const partsOf = (led, gap, { pause, pastPauses = [] }) => {
  if (gap.kind === 'unknown') return [gap];
  const end = Date.parse(gap.end);
  const parts = [];
  let reached = gap.ms === null ? Date.parse(led.from) : end - gap.ms;
  const extend = (kind, to) => {
    if (to - reached >= 1) parts.push({ kind, ms: gap.ms === null && !parts.length && kind === 'nobody' ? null : to - reached });
    reached = Math.max(reached, to);
  };
  for (const { since, until } of [...pastPauses, ...pause ? [pause] : []]) {
    const [from, to] = [Date.parse(since), Math.min(Date.parse(until), end)];
    if (to > Math.max(from, reached)) {
      extend('nobody', from);
      extend('paused', to);
    }
  }
  if (!parts.length) return [led.ended === 'pause' ? { kind: 'either', ms: gap.ms } : gap];
  extend('nobody', end);
  return parts;
};

// The latest leaderships, oldest first.
const leadershipsOf = (status) => {
  const { history = [], leaderChanges = [], leader } = status;
  if (history.length === 0) return [];

  const unlisted = leaderChanges.filter(({ term }) => !history.some((led) => led.term === term));
  const all = [...history, ...unlisted.map(({ term }) => ({ term, isUnlisted: true }))].sort((a, b) => a.term - b.term);
  // A new leader is known before its entry has been read.
  if (leader?.term > all.at(-1).term) all.push(leader);

  return all.slice(-MAX_LEADERSHIPS).map((led, index, shown) => {
    const next = shown[index + 1];
    const isCurrent = !next && !led.to && led.term === leader?.term;
    const change = leaderChanges.find(({ term }) => term === led.term);
    const lastGap = isCurrent ? null : gapUntilNow(led, status);
    const gap = next ? gapBetween(led, next) : lastGap;
    const overdueMs = isCurrent ? status.notRenewedMs ?? 0 : 0;
    const ms = elapsed(led.from, isCurrent ? status.now : led.to);
    return {
      ...led,
      isCurrent: isCurrent && !status.doubt,
      // The `to` of a crashed leader is only its last sign of life.
      isEndUnknown: (!isCurrent || status.doubt) && (!led.to || led.ended === 'expired' || ['containerKilled', 'clientSilent'].includes(led.cause?.kind)),
      ms: ms && Math.max(0, ms - overdueMs),
      change: change && { at: change.at, verdict: verdictOf(change), reason: reasonOf(led, change) },
      gap: gap && { ...gap, parts: partsOf(led, gap, status) },
    };
  });
};
