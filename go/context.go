package quorate

import (
	"context"

	"quorate.dev/go/internal/key"
)

// leaseContext carries a lease. Its Err method checks the lease's deadlines against the clock.
type leaseContext struct {
	context.Context
	lease *Lease
}

func (c leaseContext) Err() error {
	if c.Context.Err() == nil && c.lease.Err() != nil {
		// lease.Err has cancelled the context, or another goroutine is doing so.
		<-c.Context.Done()
	}
	return c.Context.Err()
}

func (c leaseContext) Value(k any) any {
	switch k {
	case key.Lease{}:
		return c.lease
	case key.RecordCancellation{}:
		return c.lease.recordCancellation
	}
	return c.Context.Value(k)
}

// FromContext returns the lease of a context derived from [Lease.Context], or nil if ctx carries no lease.
func FromContext(ctx context.Context) *Lease {
	lease, _ := ctx.Value(key.Lease{}).(*Lease)
	return lease
}

// Term returns the fencing token of the lease that ctx carries, for example in a controller's Reconcile.
//
// It returns [ErrNoLease] if ctx carries no lease, and the error from [Lease.Err] once the work must stop. Work that
// must still finish after that can get its term through [FromContext].
func Term(ctx context.Context) (uint64, error) {
	lease := FromContext(ctx)
	if lease == nil {
		return 0, ErrNoLease
	}
	if err := lease.Err(); err != nil {
		return 0, err
	}
	return lease.Term(), nil
}
