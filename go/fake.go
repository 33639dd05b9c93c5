package quorate

import (
	"context"
	"math"
)

// FakeLease returns a lease that no agent has granted, and that excludes nobody. It lasts until [Lease.Release].
//
// It is for tests of code that calls [Term], such as a Reconcile: give that code the lease's [Lease.Context].
func FakeLease(ctx context.Context, name string, term uint64) *Lease {
	l := newLease(ctx, &Client{now: now}, grant{Name: name, Term: term})
	l.deadlines = deadlines{stop: math.MaxInt64, end: math.MaxInt64}
	l.release = func() error {
		l.end()
		return nil
	}
	return l
}
