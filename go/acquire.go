package quorate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"
	"unicode/utf8"
)

const (
	// The largest waitMs that the agent accepts.
	maxWait = 24 * time.Hour
	// The agent's wait ends this long before the context's deadline, so that its error response arrives in time.
	responseMargin = 100 * time.Millisecond
	// The delay before a lock or a campaign retries after a temporary error.
	retryDelay = 250 * time.Millisecond
)

// An Option configures a lease request.
type Option func(*request)

// TTL sets how long the lease lasts without renewal, from 1 s to 10 min. The default is the agent's TTL.
//
// All clients of a name must use the same TTL. Otherwise, after voters have lost their data, a client with a shorter
// TTL can acquire the name before the current holder's hard deadline.
func TTL(ttl time.Duration) Option {
	return func(r *request) { ms := ttl.Milliseconds(); r.TTLMs = &ms }
}

// Limit sets the maximum number of concurrent holders of a lock, up to 64. All clients of the name must use the same
// limit. It does not apply to elections.
func Limit(holders int) Option {
	return func(r *request) { r.Limit = &holders }
}

// HoldAtLeast keeps the name locked for at least duration after it was granted, so that a host whose clock is behind
// does not repeat a short job. [Lease.Release] does not block for that time: the agent keeps the name locked, unless
// the agent exits first.
//
// Use it with [Client.TryLock]. A host that waits for the lock would repeat the job afterwards.
//
// The minimum does not apply after [Lease.ReleaseNow], or if the work function of [Client.Lead] returns an error.
func HoldAtLeast(duration time.Duration) Option {
	return func(r *request) { r.HoldMs = duration.Milliseconds() }
}

// ExitAtEnd makes the process exit with code 75 if the lease reaches its hard deadline without having been released.
//
// On Linux, a kernel timer also sends SIGKILL at that deadline. This kills even a process that is stopped, starved of
// CPU time or held by a debugger. PID 1 of a container is immune to that signal, and exits as soon as it runs again.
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
	validity
}

func newRequest(name string, options []Option) request {
	r := request{Name: name}
	for _, option := range options {
		option(&r)
	}
	return r
}

// isCampaign reports whether r is for an election. Each request for a lock has a wait.
func (r request) isCampaign() bool { return r.WaitMs == nil }

// withWait returns r with a wait that ends just before ctx's deadline. If ctx has none, the wait is defaultWait.
func (r request) withWait(ctx context.Context, defaultWait time.Duration) request {
	wait := defaultWait
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		wait = max(0, min(left-min(left/10, responseMargin), maxWait))
	}
	ms := wait.Milliseconds()
	r.WaitMs = &ms
	return r
}

// Lock blocks until it acquires the named lock or ctx is done. Waiters take turns, and `quorate pause` does not affect
// them.
//
// If the agent has not started yet or restarts, Lock logs a warning, and asks again at the end of the queue. If the
// agent has too many requests (HTTP 429) or rejects this one, Lock fails at once.
//
// ctx only limits the wait: the lease lasts until [Lease.Release]. If ctx is done first, the error matches ctx.Err().
// If its deadline expired, the error also wraps the last cause, such as [ErrLocked] or [ErrUnreachable].
//
// A failed call does not leave the name locked, even if the lock was granted just as ctx was cancelled. To release such
// a lock, the call may return up to 100 ms after ctx is done. This also applies to [Client.TryLock] and
// [Client.Campaign].
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lease, error) {
	retries := retrier{logger: c.logger, warning: "cannot request the lock; trying again", subject: slog.String("name", name)}
	var unavailable error
	for {
		r := newRequest(name, options).withWait(ctx, maxWait)
		began := time.Now()
		lease, err := c.acquire(ctx, r)
		hasWaited := time.Since(began).Milliseconds() >= *r.WaitMs*99/100
		switch {
		case errors.Is(err, ErrStopped):
			// The lease ended before the work could start. Try again.
		case isAgentUnavailable(err):
			unavailable = err
			if err := retries.pause(ctx, err); err != nil {
				return nil, err
			}
		case unavailable != nil && errors.Is(err, context.DeadlineExceeded):
			// The deadline has interrupted a retry, so the try before it has the last cause.
			return nil, fmt.Errorf("%w: %w", unavailable, err)
		case httpStatus(err) != http.StatusConflict || !hasWaited:
			return lease, err
		case *r.WaitMs < maxWait.Milliseconds():
			<-ctx.Done()
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// TryLock acquires the named lock, or returns an error that matches [ErrLocked] if another process holds it. If a holder
// has crashed and its lease has expired, but this host cannot take the name yet, the error matches [ErrUndecided].
// TryLock fails at once if the agent is down.
//
// If ctx has a deadline, TryLock waits until then for the voters to become available, and for the lease of a crashed
// holder to expire. Otherwise it tries once, and waits indefinitely for the response. Set a deadline to guard against a
// hung agent.
func (c *Client) TryLock(ctx context.Context, name string, options ...Option) (*Lease, error) {
	r := newRequest(name, options).withWait(ctx, 0)
	r.OnlyIfFree = true
	return c.acquire(ctx, r)
}

// Campaign blocks until this process leads the named election or ctx is done. Unlike a lock, an election is subject to
// pause, switchover, resign and priority.
//
// Campaign retries if the agent has not started yet or restarts. ctx only limits the wait, not the lease.
func (c *Client) Campaign(ctx context.Context, name string, options ...Option) (*Lease, error) {
	r := newRequest(name, options)
	if r.Limit != nil && *r.Limit != 1 {
		return nil, errors.New("quorate: an election has one leader: use Limit with Lock")
	}
	// The agent treats any request with a limit as a lock.
	r.Limit = nil
	retries := retrier{logger: c.logger, warning: "cannot campaign; trying again", subject: slog.String("election", name)}
	for {
		lease, err := c.acquire(ctx, r)
		if err == nil || ctx.Err() != nil || !isTemporary(err) {
			return lease, err
		}
		if err := retries.pause(ctx, err); err != nil {
			return nil, err
		}
	}
}

// isAgentUnavailable reports whether the agent is down or shutting down, or has not received the whole request.
func isAgentUnavailable(err error) bool {
	return httpStatus(err) >= 500 || httpStatus(err) == http.StatusRequestTimeout || errors.Is(err, ErrUnreachable)
}

func isTemporary(err error) bool {
	switch httpStatus(err) {
	case http.StatusConflict, http.StatusTooManyRequests:
		return true
	}
	return isAgentUnavailable(err) || errors.Is(err, ErrStopped)
}

// retrier paces the requests of one call, and warns when the cause of their failure changes.
type retrier struct {
	logger  *slog.Logger
	warning string
	// Names the lock or the election in the warning.
	subject slog.Attr

	hasWarned    bool
	warnedStatus int
}

// pause waits before the retry after err. If ctx is done first, it returns an error that wraps err and ctx.Err().
func (r *retrier) pause(ctx context.Context, err error) error {
	status := httpStatus(err)
	if isAgentUnavailable(err) {
		// An agent that restarts first responds with 503, and is then unreachable. Both are one cause.
		status = http.StatusServiceUnavailable
	}
	if r.warnedStatus != status || !r.hasWarned {
		r.hasWarned, r.warnedStatus = true, status
		r.logger.WarnContext(ctx, r.warning, r.subject, "error", err)
	}
	if !sleep(ctx, retryDelay) || ctx.Err() != nil {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return nil
}

// Lead calls work each time this process is elected, and releases the lease after work returns.
//
// The context passed to work is cancelled when ctx is done or the lease is stopped ([ErrStopped]). If the lease was
// stopped and ctx is not done, Lead discards the result of work and campaigns again. Otherwise it returns the result of
// work, or the error from [Client.Campaign].
//
// When ctx is done, the lease is still renewed until work returns, without a time limit.
//
// The history records an error if work returns one before it was told to stop, and a shutdown if ctx is cancelled. It
// records no reason if work returns nil, or if ctx has expired or was cancelled with an error of your own. If work
// panics, its goroutines may still run. So the lease expires, and the history records a client that stopped renewing.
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
	workCtx, cancel := context.WithCancelCause(l.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() {
		l.recordCancellation(ctx)
		cancel(context.Cause(ctx))
	})()
	// If work panics, its goroutines may still be running. So let the lease expire instead of releasing it.
	defer l.stopRenewing()
	err = work(leaseContext{workCtx, l})
	wasStopped = errors.Is(l.Err(), ErrStopped)
	// The work may have seen the cancellation of ctx before the function above has run.
	l.recordCancellation(ctx)
	if err != nil {
		l.Fail()
	}
	l.skipHold.Store(err != nil)
	if err := l.Release(); err != nil {
		l.client.logger.WarnContext(ctx, "cannot release the lease; it will expire", "election", l.Name(), "error", err)
	}
	return wasStopped, err
}

// acquire requests a lease once. The error matches ErrStopped if the lease ended before the work could start.
func (c *Client) acquire(ctx context.Context, r request) (*Lease, error) {
	if err := checkName(r.Name); err != nil {
		return nil, err
	}
	sent := c.now()
	granted, err := c.requestLease(ctx, r)
	if err != nil {
		return nil, err
	}
	if granted.ID == "" {
		return nil, &Error{Status: http.StatusOK, Message: "the response has no lease: is this `quorate agent`?"}
	}
	lease := newLease(ctx, c, granted)
	lease.request = r
	if err := lease.start(ctx, sent, r.exitAtEnd); err != nil {
		// If this fails too, the lease expires.
		cleanUp(ctx, func() { _ = lease.ReleaseNow() })
		return nil, errors.Join(err, ctx.Err())
	}
	return lease, nil
}

// checkName rejects invalid UTF-8. Encoding would replace the invalid bytes, so that different names could collide.
func checkName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("quorate: the name %q is not UTF-8", name)
	}
	return nil
}
