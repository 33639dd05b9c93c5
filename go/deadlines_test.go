package quorate

import (
	"errors"
	"testing"
	"time"
)

func at(ms int) instant { return instant(time.Duration(ms) * time.Millisecond) }

func TestDeadlinesCountFromSendTimeMinusDrift(t *testing.T) {
	d := newDeadlines(at(500), validity{StopInMs: 6000, EndsInMs: 9000})
	if d.stop != at(500+5940) || d.end != at(500+8910) {
		t.Fatalf("%+v", d)
	}
}

func TestLateRenewalDoesNotUndoPassedDeadline(t *testing.T) {
	first := newDeadlines(0, validity{StopInMs: 6000, EndsInMs: 9000})
	next := newDeadlines(at(5000), validity{StopInMs: 6000, EndsInMs: 9000})
	for _, c := range []struct {
		arrives           int
		stopped, hasEnded bool
		end               instant
	}{
		{5939, false, false, next.end},
		{5940, true, false, first.end},
		{8910, true, true, first.end},
	} {
		d := first
		d.renew(at(c.arrives), next)
		if errors.Is(d.stopped, ErrStopped) != c.stopped || d.hasEnded != c.hasEnded || d.end != c.end {
			t.Errorf("after %d ms: %+v", c.arrives, d)
		}
	}
}

func TestStoppedLeaseExtendsOnlyIfAgentAlsoStops(t *testing.T) {
	d := newDeadlines(0, validity{StopInMs: 6000, EndsInMs: 9000})
	d.renew(at(6000), newDeadlines(at(5000), validity{StopInMs: 6000, EndsInMs: 9000}))
	d.renew(at(7000), newDeadlines(at(7000), validity{StopInMs: 6000, EndsInMs: 9000}))
	if d.end != at(8910) {
		t.Fatalf("%+v", d)
	}
	d.renew(at(8000), newDeadlines(at(8000), validity{EndsInMs: 9000, Reason: "silent"}))
	if d.end != at(8000+8910) {
		t.Fatalf("%+v", d)
	}
}

func TestStopIsFinalAndKeepsHardDeadline(t *testing.T) {
	d := newDeadlines(0, validity{StopInMs: 6000, EndsInMs: 9000})
	d.renew(at(1), newDeadlines(at(1), validity{EndsInMs: 100, Reason: "resigned"}))
	d.renew(at(2), newDeadlines(at(2), validity{StopInMs: 50, EndsInMs: 100}))
	if !errors.Is(d.stopped, ErrStopped) || d.next() != at(8910) {
		t.Fatalf("%+v", d)
	}
}
