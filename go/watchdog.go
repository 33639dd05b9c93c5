package quorate

import (
	"fmt"
	"os"
	"time"
)

const (
	// EX_TEMPFAIL, which `quorate exec` also uses when it is not elected.
	exitCode = 75
	// The process exits this long before the kernel would kill it, so that it can print the reason.
	exitMargin = 20 * time.Millisecond
)

// watchdog terminates the process at a lease's hard deadline. A nil watchdog does nothing.
type watchdog struct {
	lease string
	timer killTimer
}

func newWatchdog(lease string, end instant) (*watchdog, error) {
	timer, err := newKillTimer()
	if err != nil {
		return nil, fmt.Errorf("quorate: cannot create the kernel timer for ExitAtEnd: %w", err)
	}
	timer.set(end)
	return &watchdog{lease: lease, timer: timer}, nil
}

func (e *watchdog) check(now, end instant) {
	if e == nil || end.sub(now) > exitMargin {
		return
	}
	// Exit even if the write to stderr blocks.
	time.AfterFunc(exitMargin/4, func() { os.Exit(exitCode) })
	fmt.Fprintf(os.Stderr, "quorate: the lease of %s ends, and its work has not stopped: exiting\n", e.lease)
	os.Exit(exitCode)
}

func (e *watchdog) reset(end instant) {
	if e != nil {
		e.timer.set(end)
	}
}

func (e *watchdog) disarm() {
	if e != nil {
		e.timer.delete()
	}
}
