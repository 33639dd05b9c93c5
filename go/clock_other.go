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

// now advances by the larger of the monotonic and the wall-clock step, because only the wall clock is sure to include
// suspend. Setting the wall clock ahead ends leases early, which is safe.
func now() instant {
	clock.Lock()
	defer clock.Unlock()
	t := time.Now()
	if !clock.last.IsZero() {
		step := t.Sub(clock.last)
		// Ignore small differences, so that the clocks' rounding errors do not accumulate.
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
