package quorate

import (
	"errors"
	"fmt"
)

var (
	// ErrLocked means that the name already has a holder. [Error.Holder] identifies the holder.
	ErrLocked = errors.New("quorate: the name already has a holder")
	// ErrUndecided means that the name was not acquired in time, although nobody is known to hold it. If the last
	// holder has let its lease expire, as after a crash, [Error.Holder] identifies that holder. See [Error.RetryInMs].
	ErrUndecided = errors.New("quorate: the name was not acquired, and has no live holder")
	// ErrUnreachable means that the agent did not respond to a request.
	ErrUnreachable = errors.New("quorate: the agent is unreachable")
	// ErrStopped means that the work must stop, because the agent requested it or the lease was not renewed in time.
	// [Lease.Err] and the cause of the lease's context wrap it.
	ErrStopped = errors.New("quorate: the work must stop")
	// ErrReleased is the cause of a lease's context after [Lease.Release].
	ErrReleased = errors.New("quorate: the lease has been released")
	// ErrNoLease is returned by [Term] for a context that carries no lease.
	ErrNoLease = errors.New("quorate: this context has no lease")
)

// Error is an error response from the agent.
type Error struct {
	// Status is the HTTP status.
	Status int `json:"-"`
	// Code is the machine-readable cause, such as "locked" or "voters-missing".
	Code string `json:"code"`
	// Message is the human-readable cause.
	Message string `json:"error"`
	// Holder is the current holder of the name, or nil if the agent has not seen one. With the code "undecided", it is
	// the last holder, whose lease has expired.
	Holder *Holder `json:"holder"`
	// RetryInMs is the number of milliseconds until a retry on this host can succeed, unless a holder renews or releases
	// its lease first. It is 0 if the voters allow no estimate.
	RetryInMs int64 `json:"retryInMs"`
}

// Holder describes the holder of a lock or the leader of an election, as reported by the voters.
type Holder struct {
	// Identity is the holder's name, by default that of its pod or host.
	Identity string `json:"identity"`
	// Term is the holder's fencing token.
	Term uint64 `json:"term"`
}

// Error returns the agent's message and the HTTP status.
func (e *Error) Error() string {
	return fmt.Sprintf("quorate: %s (HTTP %d)", e.Message, e.Status)
}

// Is matches [ErrLocked] for the code "locked", and [ErrUndecided] for "undecided". It is used by [errors.Is].
func (e *Error) Is(target error) bool {
	return target == ErrLocked && e.Code == "locked" || target == ErrUndecided && e.Code == "undecided"
}

// httpStatus returns the status of an error response, or 0 for any other error.
func httpStatus(err error) int {
	if agentErr, ok := errors.AsType[*Error](err); ok {
		return agentErr.Status
	}
	return 0
}
