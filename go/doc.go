// Package quorate provides distributed locks and leader election through a local `quorate agent`. It never connects to
// Redis itself.
//
// Create a [Client] with [New]. Then call [Client.Lock] for a lock, or [Client.Lead] for an election. For
// controller-runtime, use the module quorate.dev/go/operator (docs/libraries/go.md).
//
// # Deadlines
//
// A [Lease] has two deadlines, which each renewal extends. At the soft deadline, [Lease.Context] is cancelled and the
// work must stop. At the hard deadline, [Lease.Ended] is closed and the work must have stopped, because another process
// may acquire the name soon after. Both use this process's own clock, so an agent that hangs or crashes cannot delay
// them.
//
// # Causes
//
// The history and the churn alert say why a leadership has ended. [Client.Lead] reports an error of the work and a
// shutdown by itself. With [Client.Campaign], call [Lease.Fail] before you release the lease of work that has failed.
//
// # Limits
//
// Work that ignores its context can run past the hard deadline, unless you use [ExitAtEnd]. A write that was sent in
// time can still arrive late. So send [Lease.Term] with each write, and have the resource reject smaller terms
// (docs/libraries/fencing.md).
//
// # Installation
//
// The site quorate.dev belongs to an unrelated project. Use both modules only through the replace directives that
// docs/libraries/go.md shows.
package quorate
