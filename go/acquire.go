package quorate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"
)

const (
	// The most that the agent takes as waitMs.
	maxWait = 24 * time.Hour
	// A lock stops waiting this long before its context's deadline, to hear why it was refused.
	timeForRefusal = 100 * time.Millisecond
	// Between two tries of a campaign whose agent is missing or refuses for now.
	campaignPause = 250 * time.Millisecond
)

// An Option changes one lease.
type Option func(*request)

// TTL is how long the lease lasts if nobody renews it, from 1 s to 10 min. Default: the agent's ttl.
//
// All clients of a name must use the same ttl. After voters have lost their data, one with a shorter ttl can get the
// name before the end that was promised to its holder.
func TTL(ttl time.Duration) Option {
	return func(r *request) { ms := ttl.Milliseconds(); r.TTLMs = &ms }
}

// Limit lets up to 64 holders have a lock at the same time. All must give the same number. Not for campaigns.
func Limit(holders int) Option {
	return func(r *request) { r.Limit = &holders }
}

// HoldAtLeast keeps the name until this long after it was granted, so that a host whose clock is behind does not do a
// short job again. [Lease.Release] does not wait for that: the agent keeps the name, unless it ends first.
//
// Use it with [Client.TryLock]. A host that waits for the name does the job after the hold.
//
// There is no hold after [Lease.ReleaseNow], or if the work of [Client.Lead] returns an error.
func HoldAtLeast(duration time.Duration) Option {
	return func(r *request) { r.HoldMs = duration.Milliseconds() }
}

// ExitAtEnd ends the process, with exit code 75, if the lease reaches its end without having been released.
//
// On Linux the kernel also sends SIGKILL then, which reaches a process that is stopped or starved, or is held by a
// debugger. It does not reach process 1 of a container, which exits as soon as it runs again.
func ExitAtEnd() Option {
	return func(r *request) { r.exitAtEnd = true }
}

// request is the body of POST /leases.
type request struct {
	Name       string `json:"name"`
	WaitMs     *int64 `json:"waitMs,omitempty"`
	TTLMs      *int64 `json:"ttlMs,omitempty"`
	OnlyIfFree bool   `json:"onlyIfFree,omitempty"`
	Limit      *int   `json:"limit,omitempty"`
	HoldMs     int64  `json:"holdAtLeastMs,omitempty"`
	exitAtEnd  bool
}

// grant is the response to POST /leases.
type grant struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Slot int    `json:"slot"`
	Term uint64 `json:"term"`
	promise
}

func newRequest(name string, options []Option) request {
	r := request{Name: name}
	for _, option := range options {
		option(&r)
	}
	return r
}

// waiting is the request with a wait that ends just before the context does, or else after withoutDeadline.
func (r request) waiting(ctx context.Context, withoutDeadline time.Duration) request {
	wait := withoutDeadline
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		wait = max(0, min(left-min(left/10, timeForRefusal), maxWait))
	}
	ms := wait.Milliseconds()
	r.WaitMs = &ms
	return r
}

// Lock waits for a name until ctx ends. Waiters take turns, and `quorate pause` does not affect them.
//
// ctx limits the wait only: the lease lasts until [Lease.Release]. If ctx ends first, the error matches ctx.Err(), and
// after a deadline also the agent's last refusal, such as [ErrLocked].
//
// A call that fails leaves the name free, even if it was granted in that moment. To release it, the call may return up
// to 100 ms after ctx has ended. The same holds for [Client.TryLock] and [Client.Campaign].
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lease, error) {
	for {
		r := newRequest(name, options).waiting(ctx, maxWait)
		began := time.Now()
		lease, err := c.acquire(ctx, r)
		hasWaited := time.Since(began).Milliseconds() >= *r.WaitMs*99/100
		switch {
		case errors.Is(err, ErrStopped):
			// It ended before the work could begin.
		case status(err) != http.StatusConflict || !hasWaited:
			return lease, err
		case *r.WaitMs < maxWait.Milliseconds():
			<-ctx.Done()
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// TryLock takes a name unless a live process holds it; then the error matches [ErrLocked].
//
// If ctx has a deadline, it waits that long for voters, and for the lease of a crashed holder to expire. Otherwise it
// tries once, and waits for the response without a limit: give ctx a deadline against an agent that hangs.
func (c *Client) TryLock(ctx context.Context, name string, options ...Option) (*Lease, error) {
	r := newRequest(name, options).waiting(ctx, 0)
	r.OnlyIfFree = true
	return c.acquire(ctx, r)
}

// Campaign waits until this process leads the election, or ctx ends. Pause, switchover, resign and priority apply.
//
// It outlasts an agent that starts late or restarts. ctx limits the wait only.
func (c *Client) Campaign(ctx context.Context, name string, options ...Option) (*Lease, error) {
	r := newRequest(name, options)
	if r.Limit != nil && *r.Limit != 1 {
		return nil, errors.New("quorate: an election has one leader: use Limit with Lock")
	}
	// Any limit would make it a lock.
	r.Limit = nil
	logged := -1
	for {
		lease, err := c.acquire(ctx, r)
		if err == nil || ctx.Err() != nil || !isTemporary(err) {
			return lease, err
		}
		if logged != status(err) {
			logged = status(err)
			c.logger.WarnContext(ctx, "cannot campaign; trying again", "election", name, "error", err)
		}
		if !sleep(ctx, campaignPause) {
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

func isTemporary(err error) bool {
	switch status(err) {
	case http.StatusConflict, http.StatusTooManyRequests, http.StatusRequestTimeout:
		return true
	}
	return status(err) >= 500 || errors.Is(err, ErrUnreachable) || errors.Is(err, ErrStopped)
}

// Lead runs work whenever this process leads the election, and releases the lease each time after work has returned.
//
// The context of work ends with ctx, and at the lease's stop. After a stop Lead campaigns again, whatever work
// returned. Otherwise it returns the result of work, or the error of the campaign.
func (c *Client) Lead(ctx context.Context, name string, work func(context.Context) error, options ...Option) error {
	for {
		lease, err := c.Campaign(ctx, name, options...)
		if err != nil {
			return err
		}
		if wasStopped, err := lease.run(ctx, work); !wasStopped || ctx.Err() != nil {
			return err
		}
	}
}

func (l *Lease) run(ctx context.Context, work func(context.Context) error) (wasStopped bool, err error) {
	working, cancel := context.WithCancelCause(l.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	// After a panic, goroutines of the work may still run. So the lease is not released then, but expires.
	defer l.stopKeeping()
	err = work(leaseContext{working, l})
	wasStopped = errors.Is(l.Err(), ErrStopped)
	l.endsHold.Store(err != nil)
	if err := l.Release(); err != nil {
		l.client.logger.WarnContext(ctx, "cannot release the lease; it will expire", "election", l.Name(), "error", err)
	}
	return wasStopped, err
}

// acquire asks once. An error that matches ErrStopped is about a lease that ended before the work could begin.
func (c *Client) acquire(ctx context.Context, r request) (*Lease, error) {
	if err := checkName(r.Name); err != nil {
		return nil, err
	}
	sent := c.now()
	granted, err := c.take(ctx, r)
	if err != nil {
		return nil, err
	}
	if granted.ID == "" {
		return nil, &Error{Status: http.StatusOK, Message: "the response has no lease: is this `quorate agent`?"}
	}
	lease := newLease(ctx, c, granted)
	if err := lease.begin(ctx, sent, r.exitAtEnd); err != nil {
		// If this fails too, the lease expires.
		cleanUp(ctx, func() { _ = lease.ReleaseNow() })
		return nil, errors.Join(err, ctx.Err())
	}
	return lease, nil
}

// checkName refuses bytes that would be replaced on their way, which would make one name of several.
func checkName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("quorate: the name %q is not UTF-8", name)
	}
	return nil
}
