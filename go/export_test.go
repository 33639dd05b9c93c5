package quorate

import (
	"sync/atomic"
	"time"
)

// Suspendable returns a function that simulates a suspend: it advances the client's clock, but not Go's timers. Call
// Suspendable before using the client.
func (c *Client) Suspendable() (suspend func(time.Duration)) {
	var skipped atomic.Int64
	c.now = func() instant { return now().add(time.Duration(skipped.Load())) }
	return func(duration time.Duration) { skipped.Add(int64(duration)) }
}

// SetHost overrides the Host header, so that the agent treats a loopback client as remote.
func (c *Client) SetHost(host string) { c.host = host }

// Now reads the clock that leases use.
func Now() time.Duration { return time.Duration(now()) }
