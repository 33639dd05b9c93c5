// Package key defines the context key for a lease, which the packages quorate and operator share.
package key

// Lease is the key of a *quorate.Lease.
type Lease struct{}
