package quorate

import (
	"sync/atomic"
	"time"
)

// Suspendable returns a function that moves the client's clock ahead, but not Go's timers. A test cannot suspend its
// machine. It must be called before the client is used.
func (c *Client) Suspendable() (suspend func(time.Duration)) {
	var skipped atomic.Int64
	c.now = func() instant { return now().add(time.Duration(skipped.Load())) }
	return func(duration time.Duration) { skipped.Add(int64(duration)) }
}

// SetHost changes the header Host, by which the agent takes a client on loopback for one of another machine.
func (c *Client) SetHost(host string) { c.host = host }

// Now is the reading of the clock.
func Now() time.Duration { return time.Duration(now()) }
