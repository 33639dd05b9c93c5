package quorate

import (
	"errors"
	"fmt"
)

var (
	// ErrLocked matches the refusal of a name that somebody else holds. [Error.Holder] says who.
	ErrLocked = errors.New("quorate: the name is held by somebody else")
	// ErrUnreachable matches the error of a request to which the agent did not respond.
	ErrUnreachable = errors.New("quorate: the agent does not respond")
	// ErrStopped matches the cause of a lease's context if the agent said stop, or did not renew the lease in time.
	ErrStopped = errors.New("quorate: the work must stop")
	// ErrReleased is the cause of a lease's context after [Lease.Release].
	ErrReleased = errors.New("quorate: the lease has been released")
	// ErrNoLease is what [Term] returns for a context without a lease.
	ErrNoLease = errors.New("quorate: this context has no lease")
)

// Error is a refusal by the agent.
type Error struct {
	// Status is the HTTP status.
	Status int `json:"-"`
	// Code is the cause for programs, such as "locked" or "voters-missing".
	Code string `json:"code"`
	// Message is the cause for people.
	Message string `json:"error"`
	// Holder is nil unless the agent has seen who holds the name.
	Holder *Holder `json:"holder"`
}

// Holder is the holder of a name, as the voters showed it.
type Holder struct {
	Identity string `json:"identity"`
	Term     uint64 `json:"term"`
}

func (e *Error) Error() string {
	return fmt.Sprintf("quorate: %s (HTTP %d)", e.Message, e.Status)
}

// Is lets errors.Is match [ErrLocked].
func (e *Error) Is(target error) bool {
	return target == ErrLocked && e.Code == "locked"
}

// status is that of a refusal, and 0 for any other error.
func status(err error) int {
	var refusal *Error
	if errors.As(err, &refusal) {
		return refusal.Status
	}
	return 0
}
