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
	"sync/atomic"
	"time"
)

// cleanupTimeout is how long a cancelled call waits for the release of a lease that it may have been granted, because
// the process may be about to exit. A healthy agent needs a few milliseconds. After the timeout, the release continues
// in the background.
const cleanupTimeout = 100 * time.Millisecond

// attempt is one POST /leases. It ensures that the agent keeps no lease that the caller did not receive.
//
// The client chooses the lease's ID, so it can delete the lease without having seen the response.
type attempt struct {
	client *Client
	name   string
	id     string
	// Closes the connection.
	cancel context.CancelFunc
	// False until the request has a connection, before which nothing can have been sent.
	isConnected atomic.Bool

	// Closed when granted and err are set.
	done    chan struct{}
	granted grant
	err     error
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
	t := &attempt{client: c, name: r.Name, id: hex.EncodeToString(id[:]), done: make(chan struct{})}
	ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { t.isConnected.Store(true) }})
	go func() {
		defer close(t.done)
		defer t.cancel()
		t.err = c.call(ctx, http.MethodPost, "/leases", r, &t.granted, func(request *http.Request) {
			request.Header.Set("Quorate-Lease-Id", t.id)
		})
		if t.err == nil {
			c.hasWarned.Store(false)
		}
	}()
	return t
}

// withdraw ends the request, and releases the lease if it was granted.
func (t *attempt) withdraw() {
	t.cancel()
	<-t.done
	if !t.isConnected.Load() {
		return
	}
	// After a dial error, the agent has gone, and its leases expire.
	if err := t.client.release(t.id, true, noCause); err != nil && !isDialError(err) && !t.client.hasWarned.Swap(true) {
		t.client.logger.Warn("cannot withdraw a request for a lease; the name may stay locked for a ttl", "name", t.name, "error", err)
	}
}

// isOutcomeUnknown reports whether the agent may have executed the request despite err. A proxy that loses the response
// returns its own 5xx status, without a code.
func isOutcomeUnknown(err error) bool {
	if agentErr, ok := errors.AsType[*Error](err); ok {
		return agentErr.Status >= 500 && agentErr.Code == ""
	}
	return errors.Is(err, ErrUnreachable) && !isDialError(err)
}

func isDialError(err error) bool {
	opErr, ok := errors.AsType[*net.OpError](err)
	return ok && opErr.Op == "dial"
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
