package quorate

import (
	"context"
	"math"
)

// FakeLease returns a lease for tests. It needs no agent, provides no mutual exclusion, and lasts until
// [Lease.Release].
//
// Pass its [Lease.Context] to code that calls [Term], such as a Reconcile method.
func FakeLease(ctx context.Context, name string, term uint64) *Lease {
	l := newLease(ctx, &Client{now: now}, grant{Name: name, Term: term})
	l.deadlines = deadlines{stop: math.MaxInt64, end: math.MaxInt64}
	l.release = func() error {
		l.end()
		return nil
	}
	return l
}
