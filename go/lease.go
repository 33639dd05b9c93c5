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
	// Go's timers do not count suspended time, so the clock is read at least this often.
	maxSleep = 50 * time.Millisecond
	// The delay after a failed keep-alive. It also precedes the first one, so that a short lock costs only two
	// requests.
	keepAliveDelay = 20 * time.Millisecond
)

// A Lease is a lock or a leadership that this process holds. It is renewed in the background until [Lease.Release].
// Renewal continues while the work is stopping, for as long as the agent allows. A Lease is safe for concurrent use.
type Lease struct {
	client  *Client
	request request
	granted grant

	// Cancelled when the work must stop.
	workCtx  context.Context
	stopWork context.CancelCauseFunc
	// Cancelled to stop sending keep-alives.
	renewCtx     context.Context
	stopRenewing context.CancelFunc
	// Closed at the hard deadline, or on release.
	ended chan struct{}

	release  func() error
	skipHold atomic.Bool
	// Nil until the work has failed, or the program has told it to stop.
	cause atomic.Pointer[cause]

	mutex     sync.Mutex
	deadlines deadlines
	// Nil without ExitAtEnd, and after the release.
	watchdog *watchdog
}

func newLease(ctx context.Context, client *Client, granted grant) *Lease {
	l := &Lease{client: client, granted: granted, ended: make(chan struct{})}
	l.workCtx, l.stopWork = context.WithCancelCause(context.WithoutCancel(ctx))
	l.renewCtx, l.stopRenewing = context.WithCancel(context.Background())
	l.release = sync.OnceValue(l.delete)
	return l
}

// Name returns the name of the lock or election, as normalized by the agent. With a [Limit], it is the slot's name.
func (l *Lease) Name() string { return l.granted.Name }

// Term returns the fencing token, which is larger than the term of every earlier holder of the name. With a [Limit],
// each slot has its own sequence of terms.
func (l *Lease) Term() uint64 { return l.granted.Term }

// Slot returns the zero-based index that distinguishes the concurrent holders of a lock with a [Limit].
func (l *Lease) Slot() int { return l.granted.Slot }

// String returns the name and the term. It omits the lease's ID, which is a secret.
func (l *Lease) String() string { return fmt.Sprintf("%s (term %d)", l.Name(), l.Term()) }

// Context returns a context that is cancelled when the work must stop. [context.Cause] gives the reason.
//
// The context carries the lease, for [Term], and the values of the context that was used to acquire it. It reports no
// deadline, because each renewal extends the soft deadline.
func (l *Lease) Context() context.Context { return leaseContext{l.workCtx, l} }

// Ended returns a channel that is closed at the hard deadline, when the work must have stopped, or by [Lease.Release].
func (l *Lease) Ended() <-chan struct{} { return l.ended }

// Err returns nil while the work may continue. After that, it always returns an error that matches [ErrStopped] or
// [ErrReleased].
//
// Err reads the clock, so it is correct even immediately after a frozen process resumes.
func (l *Lease) Err() error { return l.update(nil).stopped }

// Release releases the lease, so that the next holder can start immediately. Call it after the work has returned, even
// if the lease was stopped. If Release fails, the lease expires by itself. Further calls only return the first result.
//
// Release gives no reason for the end of a leadership. If the work has failed, call [Lease.Fail] first.
func (l *Lease) Release() error { return l.release() }

// ReleaseNow is like [Lease.Release], but ignores [HoldAtLeast]. Use it if the work has failed, so that another host
// can retry.
func (l *Lease) ReleaseNow() error {
	l.skipHold.Store(true)
	return l.release()
}

func (l *Lease) delete() error {
	l.end()
	l.waitForStopOfAgent()
	skipHold := l.skipHold.Load()
	return l.client.release(l.granted.ID, skipHold, l.statedCause(skipHold))
}

// end is the part of the release that happens in this process.
func (l *Lease) end() {
	l.mutex.Lock()
	l.watchdog.disarm()
	l.watchdog = nil
	l.mutex.Unlock()
	l.update(func(d *deadlines, now instant) {
		d.advance(now)
		d.markStopped(ErrReleased)
		d.hasEnded = true
	})
}

// start starts the lease's timers and renewals. It returns an error if the work must not start.
func (l *Lease) start(ctx context.Context, sent instant, exitAtEnd bool) error {
	first := newDeadlines(sent, l.granted.validity)
	// After a long wait, the 1% drift margin may exceed the remaining validity. So renew first.
	if now := l.client.now(); first.stop.sub(now) < 10*now.sub(sent) {
		ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
		defer cancel()
		var err error
		if first, err = l.keepAlive(ctx, 0); err != nil {
			return fmt.Errorf("%w: %w", ErrStopped, err)
		}
	}
	l.deadlines = first
	if err := l.Err(); err != nil {
		return err
	}
	if exitAtEnd {
		var err error
		if l.watchdog, err = newWatchdog(l.String(), first.end); err != nil {
			return err
		}
	}
	go l.watch()
	go l.renew()
	return nil
}

// update applies change, if any, and then acts on each deadline that has passed.
func (l *Lease) update(change func(d *deadlines, now instant)) deadlines {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	d, now := &l.deadlines, l.client.now()
	before := *d
	// Check before the change, so that a late renewal cannot prevent the exit.
	l.watchdog.check(now, d.end)
	if change != nil {
		change(d, now)
	}
	d.advance(now)
	if d.end != before.end {
		l.watchdog.reset(d.end)
	}
	if d.stopped != nil {
		l.stopWork(d.stopped)
	}
	if d.hasEnded && !before.hasEnded {
		l.stopRenewing()
		close(l.ended)
	}
	return *d
}

// watch enforces the deadlines. It never blocks on the agent.
func (l *Lease) watch() {
	for d := l.update(nil); !d.hasEnded; d = l.update(nil) {
		now := l.client.now()
		left := d.next().sub(now)
		if early := d.end.sub(now) - exitMargin; early > 0 {
			left = min(left, early)
		}
		time.Sleep(min(left, maxSleep))
	}
}

// renew long-polls the agent with keep-alives. The agent responds when the lease changes.
func (l *Lease) renew() {
	for pause := keepAliveDelay; sleep(l.renewCtx, pause); {
		d := l.update(nil)
		// Leave time for a retry in case this keep-alive is lost.
		left := max(d.next().sub(l.client.now()), keepAliveDelay)
		ctx, cancel := context.WithTimeout(l.renewCtx, left*3/4)
		next, err := l.keepAlive(ctx, left/2)
		cancel()
		switch {
		case err == nil:
			l.update(func(d *deadlines, now instant) { d.renew(now, next) })
			pause = 0
		case httpStatus(err) == http.StatusGone:
			// The work must stop, but the hard deadline stays valid.
			l.update(func(d *deadlines, _ instant) {
				d.markStopped(fmt.Errorf("%w: the agent has no such lease", ErrStopped))
			})
			return
		default:
			pause = keepAliveDelay
		}
	}
}

func (l *Lease) keepAlive(ctx context.Context, wait time.Duration) (deadlines, error) {
	var p validity
	sent := l.client.now()
	err := l.client.call(ctx, http.MethodPost, leasePath(l.granted.ID)+"/keep", map[string]int64{"waitMs": wait.Milliseconds()}, &p)
	return newDeadlines(sent, p), err
}
