package quorate

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// cleanupTimeout is how long a cancelled call waits for the release of a lease that it may have been granted, because
// the process may be about to exit. A healthy agent needs a few milliseconds. After the timeout, the release continues
// in the background.
const cleanupTimeout = 100 * time.Millisecond

// attempt is one POST /leases. It ensures that the agent keeps no lease that the caller did not receive.
//
// The client chooses the lease's ID, so it can delete the lease without having seen the response. Older agents ignore
// that ID. So until the agent has accepted an ID, a request is aborted by half-closing its connection: the agent then
// stops waiting, and a response in flight still arrives.
type attempt struct {
	client *Client
	name   string
	id     string
	// Whether the agent was known to accept ids when the request was sent.
	agentAcceptsID bool
	// Closes the connection.
	cancel context.CancelFunc

	// Closed when granted and err are set.
	done    chan struct{}
	granted grant
	err     error

	mutex sync.Mutex
	// Nil until the request has a connection, before which nothing can have been sent.
	connection net.Conn
	isAborted  bool
}

// requestLease sends r, and waits for the response until ctx is done.
func (c *Client) requestLease(ctx context.Context, r request) (grant, error) {
	if ctx.Err() == nil {
		t := c.startAttempt(ctx, r)
		select {
		case <-t.done:
		case <-ctx.Done():
		}
		if ctx.Err() == nil && !isOutcomeUnknown(t.err) {
			return t.granted, t.err
		}
		cleanUp(ctx, t.withdraw)
		if ctx.Err() == nil {
			return grant{}, t.err
		}
	}
	return grant{}, fmt.Errorf("quorate: waiting for %q: %w", r.Name, ctx.Err())
}

func (c *Client) startAttempt(ctx context.Context, r request) *attempt {
	var id [16]byte
	rand.Read(id[:])
	t := &attempt{client: c, name: r.Name, id: hex.EncodeToString(id[:]), agentAcceptsID: c.acceptsIDs.Load(), done: make(chan struct{})}
	ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: t.onConnected})
	go func() {
		defer close(t.done)
		defer t.cancel()
		t.err = c.call(ctx, http.MethodPost, "/leases", r, &t.granted, func(request *http.Request) {
			request.Header.Set("Quorate-Lease-Id", t.id)
			// The connection may get half-closed, so it must not be reused.
			request.Close = !t.agentAcceptsID
		})
		if t.err == nil {
			c.acceptsIDs.Store(t.granted.ID == t.id)
			c.hasWarned.Store(false)
		}
	}()
	return t
}

// onConnected is called before the request is written.
func (t *attempt) onConnected(info httptrace.GotConnInfo) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.connection = info.Conn
	if t.isAborted && !t.agentAcceptsID {
		t.cancel()
		_ = info.Conn.Close()
	}
}

// abort ends the wait, and reports whether the request may have been sent.
func (t *attempt) abort() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.isAborted = true
	if half, ok := t.connection.(interface{ CloseWrite() error }); ok && !t.agentAcceptsID {
		// CloseWrite fails only if the connection is already closed.
		_ = half.CloseWrite()
	} else {
		t.cancel()
	}
	return t.connection != nil
}

// withdraw ends the request, and releases the lease if it was granted.
func (t *attempt) withdraw() {
	defer time.AfterFunc(releaseTimeout, t.cancel).Stop()
	wasLost := t.isDone() && isOutcomeUnknown(t.err)
	if !t.abort() {
		// The request may have got a connection just as it was cancelled.
		if <-t.done; t.connection == nil {
			return
		}
	}
	err := t.client.release(t.id, true)
	<-t.done
	if t.err == nil && t.granted.ID != t.id {
		err = t.client.release(t.granted.ID, true)
	}
	switch {
	case isDialError(err):
		// The agent has gone, and its leases expire.
	case err != nil:
		t.warn("cannot withdraw a request for a lease", "error", err)
	case wasLost && !t.client.acceptsIDs.Load():
		t.warn("the response to a request for a lease was lost, and the agent may be too old to know Quorate-Lease-Id")
	}
}

func (t *attempt) warn(cause string, attributes ...any) {
	if !t.client.hasWarned.Swap(true) {
		t.client.logger.With("name", t.name).Warn(cause+"; the name may stay locked for a ttl", attributes...)
	}
}

func (t *attempt) isDone() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// isOutcomeUnknown reports whether the agent may have executed the request despite err. A proxy that loses the response
// returns its own 5xx status, without a code.
func isOutcomeUnknown(err error) bool {
	var agentErr *Error
	if errors.As(err, &agentErr) {
		return agentErr.Status >= 500 && agentErr.Code == ""
	}
	return errors.Is(err, ErrUnreachable) && !isDialError(err)
}

func isDialError(err error) bool {
	var opErr *net.OpError
	return errors.As(err, &opErr) && opErr.Op == "dial"
}

// cleanUp runs release in a goroutine and waits for it, but for at most cleanupTimeout after ctx is done.
func cleanUp(ctx context.Context, release func()) {
	released, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		release()
	}()
	select {
	case <-released.Done():
	case <-ctx.Done():
		sleep(released, cleanupTimeout)
	}
}
