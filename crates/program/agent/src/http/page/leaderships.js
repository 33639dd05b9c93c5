// Works out from /status who led for how long, what lay between, and why each leadership ended. timeline.js draws it.
//
// Terms give the order, because the leaders' clocks may disagree. A duration that is not known is null.

const MAX_LEADERSHIPS = 20;

// Why the leader changed, by `cause`. For the other causes, `ended` says more.
const CAUSES = new Map(Object.entries({
  rollout: 'a rollout replaced the pod',
  disruption: 'no rollout: the pod was evicted, deleted or restarted, or it resigned',
  undecided: 'the pod stopped, and its replacement is not known yet',
  restart: 'the leader stopped cleanly, or resigned',
  restartLoop: 'restart loop: too many clean stops, of one candidate or of all together',
}));
const ENDS = new Map(Object.entries({
  expired: 'the leader crashed or was cut off, and its lease expired',
  lapsed: 'the leader could not renew its lease in time',
  lost: 'the voters refused to renew the lease',
  failed: 'the work failed',
  unready: 'the work was not ready for too long',
  clock_diverged: "the leader's clocks disagreed",
  clock_stood: "the leader's clocks stood still",
  pause: 'paused',
  failback: 'a candidate with a higher priority took over',
  balance: 'the election moved to a candidate that led fewer',
  trial: 'a new revision took over for its trial',
  completed: 'the job completed',
}));

const elapsed = (from, to) => {
  const ms = Date.parse(to) - Date.parse(from);
  return ms >= 0 ? ms : null;
};

const reasonOf = (led, { cause } = {}) => {
  if (led.isUnlisted) return 'a leader crashed before it could record its name';
  if (led.cutOff === CONTAINER_KILLED) return "the leader's container was killed, or Quorate in it, for example for lack of memory";
  // Each trial is requested by another pod, whose name would keep equal reasons apart.
  const by = led.ended === 'trial' ? null : led.by;
  const reason = whyEnded({ ...led, by }, ENDS.get(led.ended) ?? led.ended ?? 'no reason was recorded');
  if (!whyWorkEnded(led)) return CAUSES.get(cause) ?? reason;
  return cause === 'restartLoop' ? `restart loop: ${reason}` : reason;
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
      isEndUnknown: (!isCurrent || status.doubt) && (!led.to || led.ended === 'expired' || led.cutOff === CONTAINER_KILLED),
      ms: ms && Math.max(0, ms - overdueMs),
      change: change && { at: change.at, verdict: verdictOf(change), reason: reasonOf(led, change) },
      gap: gap && { ...gap, parts: partsOf(led, gap, status) },
    };
  });
};
