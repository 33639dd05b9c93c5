package quorate

import (
	"context"
	"errors"
	"time"
)

// cause is the reason that a release gives for the end of a leadership (docs/reference/churn.md).
type cause string

const (
	noCause       cause = ""
	causeShutdown cause = "shutdown"
	causeError    cause = "error"
)

// The soft deadline of this process precedes the agent's by 1% and by the latency of a keep-alive. The last keep-alive
// has only milliseconds left, so this allows for its latency on a busy host.
const agentStopLag = 250 * time.Millisecond

// Fail reports that the work has failed. Call it before [Lease.Release], and not during your program's shutdown. The
// history and the churn alert then name an error as the cause. [Client.Lead] calls it if its work returns an error.
//
// Fail stops no work, releases nothing, and delays no campaign. It has no effect on a lock, or once the work has been
// told to stop.
func (l *Lease) Fail() {
	if l.Err() == nil {
		l.offerCause(causeError)
	}
}

// recordCancellation records why the program has cancelled ctx to stop the work, unless ctx is not done.
func (l *Lease) recordCancellation(ctx context.Context) {
	switch err := context.Cause(ctx); {
	case errors.Is(err, context.Canceled):
		l.offerCause(causeShutdown)
	case err != nil:
		// Programs use their own errors both for failures and for signals, so this one proves neither.
		l.offerCause(noCause)
	}
}

// offerCause keeps only the first cause, because a later error may be a consequence of the stop.
func (l *Lease) offerCause(offered cause) { l.cause.CompareAndSwap(nil, &offered) }

// waitForStopOfAgent waits until the agent has also seen that a leadership was not renewed in time. Only the agent
// knows why, and it would take an earlier release for a resignation.
func (l *Lease) waitForStopOfAgent() {
	if d := l.update(nil); d.stopped == errNotRenewed && l.request.isCampaign() {
		time.Sleep(min(d.stop.add(agentStopLag).sub(l.client.now()), agentStopLag))
	}
}

// statedCause returns the cause to send with the release.
func (l *Lease) statedCause(skipHold bool) cause {
	recorded := l.cause.Load()
	// The agent of Quorate 0.10.0 responds to a cause with 400 while a hold keeps the name.
	if recorded == nil || !l.request.isCampaign() || l.request.HoldMs > 0 && !skipHold {
		return noCause
	}
	return *recorded
}
