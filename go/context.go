package quorate

import (
	"context"

	"quorate.dev/go/internal/key"
)

// leaseContext carries a lease, and reads its clock when it is asked whether it has ended.
type leaseContext struct {
	context.Context
	lease *Lease
}

func (c leaseContext) Err() error {
	if c.Context.Err() == nil && c.lease.Err() != nil {
		// The lease has cancelled it, or another goroutine is doing so.
		<-c.Context.Done()
	}
	return c.Context.Err()
}

func (c leaseContext) Value(k any) any {
	if k == (key.Lease{}) {
		return c.lease
	}
	return c.Context.Value(k)
}

// FromContext returns the lease of a context that comes from [Lease.Context], or nil.
func FromContext(ctx context.Context) *Lease {
	lease, _ := ctx.Value(key.Lease{}).(*Lease)
	return lease
}

// Term returns the fencing token of the context's lease, such as that of a controller's Reconcile.
//
// It fails with [ErrNoLease] if there is none, and with [Lease.Err] once the work must stop. Work that is already
// under way then, and has to finish, gets its term from [FromContext].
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
