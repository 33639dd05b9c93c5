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

// A call whose context has ended waits this long for the release of what it may have got, because its process may be
// about to exit. An agent that runs needs a few milliseconds. The release goes on after the call has returned.
const cleanupTimeout = 100 * time.Millisecond

// take is one POST /leases. If its caller gets no lease, the agent keeps none.
//
// The client chooses the lease's id, so it can delete the lease without having seen the response. An earlier agent
// ignores that id. So until the agent has accepted one, a request is given up by closing only the sending half of its
// connection: the agent then ends the wait, and a response that is on its way still arrives.
type take struct {
	client *Client
	name   string
	id     string
	// Whether the agent was known to accept ids when the request was sent.
	hasID bool
	// Closes the connection.
	cancel context.CancelFunc

	// Closed when granted and err are set.
	done    chan struct{}
	granted grant
	err     error

	mutex sync.Mutex
	// Nil while nothing can have been sent.
	connection net.Conn
	isGivenUp  bool
}

// take waits for the response until ctx ends.
func (c *Client) take(ctx context.Context, r request) (grant, error) {
	if ctx.Err() == nil {
		t := c.beginTake(ctx, r)
		select {
		case <-t.done:
		case <-ctx.Done():
		}
		if ctx.Err() == nil && !isLost(t.err) {
			return t.granted, t.err
		}
		cleanUp(ctx, t.withdraw)
		if ctx.Err() == nil {
			return grant{}, t.err
		}
	}
	return grant{}, fmt.Errorf("quorate: waiting for %q: %w", r.Name, ctx.Err())
}

func (c *Client) beginTake(ctx context.Context, r request) *take {
	var id [16]byte
	rand.Read(id[:])
	t := &take{client: c, name: r.Name, id: hex.EncodeToString(id[:]), hasID: c.acceptsIDs.Load(), done: make(chan struct{})}
	ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: t.connected})
	go func() {
		defer close(t.done)
		defer t.cancel()
		t.err = c.call(ctx, http.MethodPost, "/leases", r, &t.granted, func(request *http.Request) {
			request.Header.Set("Quorate-Lease-Id", t.id)
			// No other request may get a connection that is half closed.
			request.Close = !t.hasID
		})
		if t.err == nil {
			c.acceptsIDs.Store(t.granted.ID == t.id)
			c.hasWarned.Store(false)
		}
	}()
	return t
}

// connected is called before the request is written.
func (t *take) connected(info httptrace.GotConnInfo) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.connection = info.Conn
	if t.isGivenUp && !t.hasID {
		t.cancel()
		_ = info.Conn.Close()
	}
}

// giveUp ends the wait, and reports whether the request may have been sent.
func (t *take) giveUp() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.isGivenUp = true
	if half, ok := t.connection.(interface{ CloseWrite() error }); ok && !t.hasID {
		// It fails if the connection has ended.
		_ = half.CloseWrite()
	} else {
		t.cancel()
	}
	return t.connection != nil
}

// withdraw ends the request, and releases the lease if it was granted.
func (t *take) withdraw() {
	defer time.AfterFunc(releaseTimeout, t.cancel).Stop()
	wasLost := t.isDone() && isLost(t.err)
	if !t.giveUp() {
		// It may have got a connection in the instant of its cancellation.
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

func (t *take) warn(cause string, attributes ...any) {
	if !t.client.hasWarned.Swap(true) {
		t.client.logger.With("name", t.name).Warn(cause+"; the name may stay locked for a ttl", attributes...)
	}
}

func (t *take) isDone() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// isLost reports whether the agent may have done what was asked, although there is an error. A proxy that has lost the
// response sends a status of its own, without a code.
func isLost(err error) bool {
	var refusal *Error
	if errors.As(err, &refusal) {
		return refusal.Status >= 500 && refusal.Code == ""
	}
	return errors.Is(err, ErrUnreachable) && !isDialError(err)
}

func isDialError(err error) bool {
	var failed *net.OpError
	return errors.As(err, &failed) && failed.Op == "dial"
}

// cleanUp runs release to its end, but waits for it no longer than cleanupTimeout after ctx has ended.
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
