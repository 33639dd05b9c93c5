//go:build linux

package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
)

type acquireFunc func(*quorate.Client, context.Context, string, ...quorate.Option) (*quorate.Lease, error)

var acquireFuncs = []acquireFunc{(*quorate.Client).Lock, (*quorate.Client).TryLock, (*quorate.Client).Campaign}

// relayFixture is an agent, and a client that reaches it through a fault-injecting relay.
type relayFixture struct {
	agent   *testbed.Agent
	network testbed.Network
	client  *quorate.Client
	log     logLines
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func newRelayFixture(t *testing.T, ctx context.Context, servers *testbed.Voters, name string) *relayFixture {
	r := &relayFixture{agent: servers.StartAgent(t, name), log: make(logLines, 10)}
	// New voters grant no lease for one TTL.
	testbed.Check(t, mustAcquire(t)(clientOf(t, r.agent).Lock(ctx, name)).Release())
	var err error
	r.client, err = quorate.New(quorate.Config{Address: r.network.Relay(t, r.agent.Socket), Logger: slog.New(slog.NewTextHandler(r.log, nil))})
	testbed.Check(t, err)
	return r
}

// interceptOnce calls allow for the next chunk that contains substring. If allow returns false, the connection breaks.
func (r *relayFixture) interceptOnce(substring string, allow func() bool) {
	var isDone atomic.Bool
	r.network.Intercept(func(data string) bool { return !strings.Contains(data, substring) || isDone.Swap(true) || allow() })
}

// expectNoLeases checks that all leases are released, and that none had to expire.
func (r *relayFixture) expectNoLeases(t *testing.T) {
	t.Helper()
	testbed.Eventually(t, "an agent without leases and waiters", func() bool {
		for _, series := range []string{`held{kind="lock"}`, `held{kind="campaign"}`, `waiting{kind="lock"}`, `waiting{kind="campaign"}`} {
			if r.agent.Metric(t, "quorate_leases_"+series) != "0" {
				return false
			}
		}
		return true
	})
	for _, kind := range []string{"lock", "campaign"} {
		if count := r.agent.Metric(t, `quorate_lease_failures_total{kind="`+kind+`",reason="expired"}`); count != "0" {
			t.Fatalf("%q leases of the kind %s were left to expire", count, kind)
		}
	}
}

func withEachAgent(t *testing.T, test func(t *testing.T, ctx context.Context, r *relayFixture, name string)) {
	t.Parallel()
	t.Run("current", func(t *testing.T) {
		ctx, name := setUp(t)
		test(t, ctx, newRelayFixture(t, ctx, voters, name), name)
	})
	t.Run("last_release", func(t *testing.T) {
		ctx, name := setUp(t)
		test(t, ctx, newRelayFixture(t, ctx, voters.WithLastRelease(t), name), name)
	})
}

func TestCancelDuringGrantLeaksNoLease(t *testing.T) {
	withEachAgent(t, func(t *testing.T, ctx context.Context, r *relayFixture, name string) {
		// In the second round, the client has an idle connection.
		for range 2 {
			for _, acquire := range acquireFuncs {
				waiting, cancel := context.WithCancel(ctx)
				returned := make(chan struct{})
				r.interceptOnce(`"term"`, func() bool { cancel(); <-returned; return true })
				_, err := acquire(r.client, waiting, name)
				close(returned)
				if !errors.Is(err, context.Canceled) {
					t.Fatal(err)
				}
				r.expectNoLeases(t)
			}
			testbed.Check(t, mustAcquire(t)(r.client.Lock(ctx, name)).Release())
		}
	})
}

func TestCancelAtAnyMomentLeaksNoLease(t *testing.T) {
	withEachAgent(t, func(t *testing.T, ctx context.Context, r *relayFixture, name string) {
		const calls = 90
		client := clientOf(t, r.agent)
		for i := range calls {
			waiting, cancel := context.WithCancel(ctx)
			time.AfterFunc(time.Duration(i*i)*2*time.Microsecond, cancel)
			if lease, err := acquireFuncs[i%len(acquireFuncs)](client, waiting, fmt.Sprint(name, "-", i)); err == nil {
				testbed.Check(t, lease.Release())
			} else if !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		r.expectNoLeases(t)
	})
}

func TestLostMessagesLeakNoLease(t *testing.T) {
	ctx, name := setUp(t)
	r := newRelayFixture(t, ctx, voters, name)
	lose := func() bool { return false }

	r.interceptOnce(`"term"`, lose)
	if _, err := r.client.TryLock(ctx, name); !errors.Is(err, quorate.ErrUnreachable) {
		t.Fatal(err)
	}
	r.expectNoLeases(t)

	// A lock and a campaign retry, and must not wait for their own lost leases.
	r.interceptOnce(`"term"`, lose)
	testbed.Check(t, mustAcquire(t)(r.client.Lock(ctx, name)).Release())
	r.interceptOnce(`"term"`, lose)
	lease := mustAcquire(t)(r.client.Campaign(ctx, name))

	r.interceptOnce("DELETE", lose)
	testbed.Check(t, lease.Release())
	r.expectNoLeases(t)
}

func TestCancelledCallDoesNotWaitForHungAgent(t *testing.T) {
	ctx, name := setUp(t)
	r := newRelayFixture(t, ctx, voters, name)
	waiting, cancel := context.WithCancel(ctx)
	r.agent.Signal(syscall.SIGSTOP)
	r.interceptOnce("POST", func() bool { cancel(); return true })
	// A call that had waited for its release would have logged the failure.
	if _, err := r.client.Lock(waiting, name); !errors.Is(err, context.Canceled) || len(r.log) > 0 {
		t.Fatal(err, len(r.log))
	}
}

func TestSharedClientReleasesOnlyOwnLease(t *testing.T) {
	ctx, name := setUp(t)
	client, two := clientOf(t, sharedAgent), quorate.Limit(2)
	first := mustAcquire(t)(client.Lock(ctx, name, two))
	second := mustAcquire(t)(client.Lock(first.Context(), name, two))
	testbed.Check(t, first.Release())
	third := mustAcquire(t)(client.Lock(ctx, name, two))
	testbed.Check(t, first.Release())
	waiting, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, err := client.Lock(waiting, name, two); err == nil {
		t.Fatal("a third holder")
	}
	holders, err := client.Holders(ctx, name, two)
	testbed.Check(t, err)
	for _, lease := range []*quorate.Lease{second, third} {
		if holder := holders[lease.Slot()]; lease.Err() != nil || holder == nil || holder.Term != lease.Term() {
			t.Error(lease, lease.Err(), holder)
		}
	}
}

func TestHolderReturnsLeaderOrNil(t *testing.T) {
	ctx, name := setUp(t)
	name += " a+b&c=/é"
	other := clientOf(t, voters.StartAgent(t, "other"))
	lease := mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
	if holder, err := other.Holder(ctx, name); holder == nil || *holder != (quorate.Holder{Identity: "shared", Term: lease.Term()}) {
		t.Fatal(holder, err)
	}
	testbed.Check(t, lease.Release())
	if holder, err := other.Holder(ctx, name); holder != nil || err != nil {
		t.Fatal(holder, err)
	}
}
