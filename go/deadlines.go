package quorate

import (
	"fmt"
	"time"
)

// instant is a reading of the clock that includes suspend.
type instant time.Duration

func (i instant) add(d time.Duration) instant     { return i + instant(d) }
func (i instant) sub(other instant) time.Duration { return time.Duration(i - other) }

// validity is the time left on a lease, as the agent reports it. It counts from when the agent received the request.
type validity struct {
	StopInMs int64  `json:"stopInMs"`
	EndsInMs int64  `json:"endsInMs"`
	Reason   string `json:"reason"`
}

// deadlines is the state machine of a lease's soft deadline (stop) and hard deadline (end). It reads no clock and does
// no I/O.
type deadlines struct {
	stop, end instant
	// Why the work must stop. Never reset.
	stopped error
	// Whether the lease has ended. Never reset.
	hasEnded bool
}

var errNotRenewed = fmt.Errorf("%w: the lease was not renewed in time", ErrStopped)

// newDeadlines counts the validity from before the request was sent, and subtracts 1% for clock drift.
func newDeadlines(sent instant, p validity) deadlines {
	const shortenedMs = 990 * time.Microsecond
	d := deadlines{end: sent.add(time.Duration(p.EndsInMs) * shortenedMs)}
	d.stop = min(d.end, sent.add(time.Duration(p.StopInMs)*shortenedMs))
	if p.Reason != "" {
		d.markStopped(fmt.Errorf("%w: %s", ErrStopped, p.Reason))
	}
	return d
}

func (d *deadlines) markStopped(cause error) {
	if d.stopped == nil {
		d.stopped = cause
	}
}

func (d *deadlines) advance(now instant) {
	if now >= d.stop {
		d.markStopped(errNotRenewed)
	}
	d.hasEnded = d.hasEnded || now >= d.end
}

// renew applies a renewal that arrived at now. A deadline that has already passed stays in effect.
func (d *deadlines) renew(now instant, next deadlines) {
	d.markStopped(next.stopped)
	d.advance(now)
	// If only the client has stopped the work, the agent would keep extending the hard deadline indefinitely.
	if !d.hasEnded && (d.stopped == nil || next.stopped != nil) {
		d.stop, d.end = max(d.stop, next.stop), max(d.end, next.end)
	}
}

// next returns the soft deadline, or the hard deadline once the work must stop.
func (d *deadlines) next() instant {
	if d.stopped == nil {
		return d.stop
	}
	return d.end
}
