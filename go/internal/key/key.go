// Package key defines the keys of a lease's context, which the packages quorate and operator share.
package key

// Lease is the key of a *quorate.Lease.
type Lease struct{}

// RecordCancellation is the key of a func(context.Context). If that context is done, the function records its
// cancellation as the cause of the leadership's end.
type RecordCancellation struct{}
