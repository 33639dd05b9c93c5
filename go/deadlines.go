package quorate

import (
	"fmt"
	"time"
)

// instant is a reading of the clock that includes suspend.
type instant time.Duration

func (i instant) add(d time.Duration) instant     { return i + instant(d) }
func (i instant) sub(other instant) time.Duration { return time.Duration(i - other) }

// promise is what the agent says about a lease. The durations count from its receipt of the request.
type promise struct {
	StopInMs int64  `json:"stopInMs"`
	EndsInMs int64  `json:"endsInMs"`
	Reason   string `json:"reason"`
}

// deadlines are the rules of a lease, without clock and I/O.
type deadlines struct {
	stop, end instant
	// Why the work must stop. Once set, it stays.
	stopped error
	// Once true, it stays.
	over bool
}

var errNotRenewed = fmt.Errorf("%w: the lease was not renewed in time", ErrStopped)

// promised counts from before the request was sent, less 1 % for clocks that run at different speeds.
func promised(sent instant, p promise) deadlines {
	const shortenedMs = 990 * time.Microsecond
	d := deadlines{end: sent.add(time.Duration(p.EndsInMs) * shortenedMs)}
	d.stop = min(d.end, sent.add(time.Duration(p.StopInMs)*shortenedMs))
	if p.Reason != "" {
		d.halt(fmt.Errorf("%w: %s", ErrStopped, p.Reason))
	}
	return d
}

func (d *deadlines) halt(cause error) {
	if d.stopped == nil {
		d.stopped = cause
	}
}

func (d *deadlines) advance(now instant) {
	if now >= d.stop {
		d.halt(errNotRenewed)
	}
	d.over = d.over || now >= d.end
}

// renew takes in a response that has arrived now. It undoes no deadline that has passed meanwhile.
func (d *deadlines) renew(now instant, next deadlines) {
	d.halt(next.stopped)
	d.advance(now)
	// An agent that knows of no stop would move the end for ever.
	if !d.over && (d.stopped == nil || next.stopped != nil) {
		d.stop, d.end = max(d.stop, next.stop), max(d.end, next.end)
	}
}

// next is the deadline that comes next.
func (d *deadlines) next() instant {
	if d.stopped == nil {
		return d.stop
	}
	return d.end
}
