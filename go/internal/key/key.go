// Package key has the key under which a context carries its lease, for the client and for the operator's manager.
package key

// Lease is the key of a *quorate.Lease.
type Lease struct{}
