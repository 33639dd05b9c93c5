//go:build !linux

package quorate

import (
	"sync"
	"time"
)

var clock struct {
	sync.Mutex
	last    time.Time
	elapsed instant
}

// now advances by the larger of what the monotonic clock and the wall clock say, since only the latter is sure to
// include suspend. A wall clock that is set ahead ends leases early, which is safe.
func now() instant {
	clock.Lock()
	defer clock.Unlock()
	t := time.Now()
	if !clock.last.IsZero() {
		step := t.Sub(clock.last)
		// The two clocks differ in resolution, which must not add up.
		if wall := t.Round(0).Sub(clock.last.Round(0)); wall > step+20*time.Millisecond {
			step = wall
		}
		clock.elapsed = clock.elapsed.add(step)
	}
	clock.last = t
	return clock.elapsed
}

// killTimer does nothing: only Linux has such a timer.
type killTimer struct{}

func newKillTimer() (killTimer, error) { return killTimer{}, nil }
func (killTimer) set(instant)          {}
func (killTimer) delete()              {}
