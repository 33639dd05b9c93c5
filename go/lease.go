package quorate

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Go's timers leave out suspend, so the clock is read at least this often.
	maxSleep = 50 * time.Millisecond
	// Before the first keep, so that a short lock costs two requests; and after a keep that failed.
	keepPause = 20 * time.Millisecond
)

// Lease is a name that this process holds. It is renewed in the background until [Lease.Release], also while the work
// is stopping, as far as the agent allows. It may be used by many goroutines.
type Lease struct {
	client  *Client
	granted grant

	// Ends at the stop.
	working  context.Context
	stopWork context.CancelCauseFunc
	// Ends when no more keeps are to be sent.
	keeping     context.Context
	stopKeeping context.CancelFunc
	// Closed at the end.
	ended chan struct{}

	release  func() error
	endsHold atomic.Bool

	mutex     sync.Mutex
	deadlines deadlines
	// Nil without ExitAtEnd, and after the release.
	exit *exit
}

func newLease(ctx context.Context, client *Client, granted grant) *Lease {
	l := &Lease{client: client, granted: granted, ended: make(chan struct{})}
	l.working, l.stopWork = context.WithCancelCause(context.WithoutCancel(ctx))
	l.keeping, l.stopKeeping = context.WithCancel(context.Background())
	l.release = sync.OnceValue(l.delete)
	return l
}

// Name is the name as the agent spells it; with a [Limit], that of the slot.
func (l *Lease) Name() string { return l.granted.Name }

// Term is the fencing token: larger than that of every earlier holder of the name, or with a [Limit] of the slot.
func (l *Lease) Term() uint64 { return l.granted.Term }

// Slot tells the holders of a lock with a [Limit] apart. It counts from 0.
func (l *Lease) Slot() int { return l.granted.Slot }

// String has name and term, and leaves out the id, which is a secret.
func (l *Lease) String() string { return fmt.Sprintf("%s (term %d)", l.Name(), l.Term()) }

// Context ends when the work must stop, and context.Cause says why. It has the values of the context with which the
// lease was asked for, and the lease itself, for [Term]. It has no deadline, because renewals move the stop.
func (l *Lease) Context() context.Context { return leaseContext{l.working, l} }

// Ended is closed when the work must not run any more, and by [Lease.Release].
func (l *Lease) Ended() <-chan struct{} { return l.ended }

// Err is nil while work may go on. Then it matches [ErrStopped] or [ErrReleased], for good.
//
// It reads the clock, so it is right even in the first instant after the process was frozen.
func (l *Lease) Err() error { return l.update(nil).stopped }

// Release says that the work has ended, so that the next holder may begin at once. Call it after the work has
// returned, also if the lease was stopped. After an error the lease expires by itself. Further calls do nothing.
func (l *Lease) Release() error { return l.release() }

// ReleaseNow is [Lease.Release] without the hold of [HoldAtLeast]. Call it instead if the work has failed, so that
// another host may try.
func (l *Lease) ReleaseNow() error {
	l.endsHold.Store(true)
	return l.release()
}

func (l *Lease) delete() error {
	l.end()
	return l.client.release(l.granted.ID, l.endsHold.Load())
}

// end is the part of the release that happens in this process.
func (l *Lease) end() {
	l.mutex.Lock()
	l.exit.disarm()
	l.exit = nil
	l.mutex.Unlock()
	l.update(func(d *deadlines, now instant) {
		d.advance(now)
		d.halt(ErrReleased)
		d.over = true
	})
}

// begin starts the lease's timers, or says why no work may begin.
func (l *Lease) begin(ctx context.Context, sent instant, exitAtEnd bool) error {
	first := promised(sent, l.granted.promise)
	// The 1 % of a long wait may be more than all the time that was promised.
	if now := l.client.now(); first.stop.sub(now) < 10*now.sub(sent) {
		ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
		defer cancel()
		var err error
		if first, err = l.keep(ctx, 0); err != nil {
			return fmt.Errorf("%w: %w", ErrStopped, err)
		}
	}
	l.deadlines = first
	if err := l.Err(); err != nil {
		return err
	}
	if exitAtEnd {
		var err error
		if l.exit, err = newExit(l.String(), first.end); err != nil {
			return err
		}
	}
	go l.watch()
	go l.renew()
	return nil
}

// update changes the deadlines, reads the clock, and acts on what has passed.
func (l *Lease) update(change func(d *deadlines, now instant)) deadlines {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	d, now := &l.deadlines, l.client.now()
	before := *d
	// Before the change: a late response must not save the process.
	l.exit.check(now, d.end)
	if change != nil {
		change(d, now)
	}
	d.advance(now)
	if d.end != before.end {
		l.exit.move(d.end)
	}
	if d.stopped != nil {
		l.stopWork(d.stopped)
	}
	if d.over && !before.over {
		l.stopKeeping()
		close(l.ended)
	}
	return *d
}

// watch wakes up at the deadlines. It waits for nothing else, least of all for the agent.
func (l *Lease) watch() {
	for d := l.update(nil); !d.over; d = l.update(nil) {
		now := l.client.now()
		left := d.next().sub(now)
		if early := d.end.sub(now) - exitEarly; early > 0 {
			left = min(left, early)
		}
		time.Sleep(min(left, maxSleep))
	}
}

// renew always has a keep open at the agent, which responds when it has news.
func (l *Lease) renew() {
	for pause := keepPause; sleep(l.keeping, pause); {
		d := l.update(nil)
		// If this keep is lost, there is time for another.
		left := max(d.next().sub(l.client.now()), keepPause)
		ctx, cancel := context.WithTimeout(l.keeping, left*3/4)
		next, err := l.keep(ctx, left/2)
		cancel()
		switch {
		case err == nil:
			l.update(func(d *deadlines, now instant) { d.renew(now, next) })
			pause = 0
		case status(err) == http.StatusGone:
			// The end that was promised still holds.
			l.update(func(d *deadlines, _ instant) { d.halt(fmt.Errorf("%w: the agent has no such lease", ErrStopped)) })
			return
		default:
			pause = keepPause
		}
	}
}

func (l *Lease) keep(ctx context.Context, wait time.Duration) (deadlines, error) {
	var p promise
	sent := l.client.now()
	err := l.client.call(ctx, http.MethodPost, leasePath(l.granted.ID)+"/keep", map[string]int64{"waitMs": wait.Milliseconds()}, &p)
	return promised(sent, p), err
}
