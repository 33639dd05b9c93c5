package quorate

import (
	"errors"
	"testing"
	"time"
)

func at(ms int) instant { return instant(time.Duration(ms) * time.Millisecond) }

func TestDeadlinesCountFromTheSendingLessOnePercent(t *testing.T) {
	d := promised(at(500), promise{StopInMs: 6000, EndsInMs: 9000})
	if d.stop != at(500+5940) || d.end != at(500+8910) {
		t.Fatalf("%+v", d)
	}
}

func TestALateResponseUndoesNoDeadline(t *testing.T) {
	first := promised(0, promise{StopInMs: 6000, EndsInMs: 9000})
	next := promised(at(5000), promise{StopInMs: 6000, EndsInMs: 9000})
	for _, c := range []struct {
		arrives       int
		stopped, over bool
		end           instant
	}{
		{5939, false, false, next.end},
		{5940, true, false, first.end},
		{8910, true, true, first.end},
	} {
		d := first
		d.renew(at(c.arrives), next)
		if errors.Is(d.stopped, ErrStopped) != c.stopped || d.over != c.over || d.end != c.end {
			t.Errorf("after %d ms: %+v", c.arrives, d)
		}
	}
}

func TestAfterItsOwnStopOnlyAnAgentThatStopsTooMovesTheEnd(t *testing.T) {
	d := promised(0, promise{StopInMs: 6000, EndsInMs: 9000})
	d.renew(at(6000), promised(at(5000), promise{StopInMs: 6000, EndsInMs: 9000}))
	d.renew(at(7000), promised(at(7000), promise{StopInMs: 6000, EndsInMs: 9000}))
	if d.end != at(8910) {
		t.Fatalf("%+v", d)
	}
	d.renew(at(8000), promised(at(8000), promise{EndsInMs: 9000, Reason: "silent"}))
	if d.end != at(8000+8910) {
		t.Fatalf("%+v", d)
	}
}

func TestAStopIsFinalAndTakesNoEndBack(t *testing.T) {
	d := promised(0, promise{StopInMs: 6000, EndsInMs: 9000})
	d.renew(at(1), promised(at(1), promise{EndsInMs: 100, Reason: "resigned"}))
	d.renew(at(2), promised(at(2), promise{StopInMs: 50, EndsInMs: 100}))
	if !errors.Is(d.stopped, ErrStopped) || d.next() != at(8910) {
		t.Fatalf("%+v", d)
	}
}
