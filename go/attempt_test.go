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

// The last release whose agent supports neither Quorate-Lease-Id nor GET /holder. The Makefile selects tests of old
// releases by the version in their names, such as v0_1_0.
const earlierAgent = "a473ba2"

const lastRelease = "a3c748b4"

type takeFunc func(*quorate.Client, context.Context, string, ...quorate.Option) (*quorate.Lease, error)

var takes = []takeFunc{(*quorate.Client).Lock, (*quorate.Client).TryLock, (*quorate.Client).Campaign}

// relayFixture is an agent, and a client that reaches it through a fault-injecting relay.
type relayed struct {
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

func newRelayed(t *testing.T, ctx context.Context, of *testbed.Voters, name string) *relayed {
	r := &relayed{agent: of.StartAgent(t, name), log: make(logLines, 10)}
	// New voters grant no lease for one TTL.
	testbed.Check(t, held(t)(clientOf(t, r.agent).Lock(ctx, name)).Release())
	var err error
	r.client, err = quorate.New(quorate.Config{Address: r.network.Relay(t, r.agent.Socket), Logger: slog.New(slog.NewTextHandler(r.log, nil))})
	testbed.Check(t, err)
	return r
}

// interceptOnce calls allow for the next chunk that contains substring. If allow returns false, the connection breaks.
func (r *relayed) once(words string, act func() bool) {
	var isDone atomic.Bool
	r.network.Intercept(func(data string) bool { return !strings.Contains(data, words) || isDone.Swap(true) || act() })
}

// becomesIdle checks that all leases are released, and that none had to expire.
func (r *relayed) becomesIdle(t *testing.T) {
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

func withEachAgent(t *testing.T, test func(t *testing.T, ctx context.Context, r *relayed, name string)) {
	t.Parallel()
	t.Run("present", func(t *testing.T) {
		ctx, name := begin(t)
		test(t, ctx, newRelayed(t, ctx, voters, name), name)
	})
	for _, commit := range []string{lastRelease, "00119d87", "fff6d756", earlierAgent} {
		t.Run(commit, func(t *testing.T) {
			ctx, name := begin(t)
			test(t, ctx, newRelayed(t, ctx, voters.Released(t, commit), name), name)
		})
	}
}

func TestACallThatIsCancelledWhileItsGrantIsOnItsWayLeavesTheNameFree(t *testing.T) {
	withEachAgent(t, func(t *testing.T, ctx context.Context, r *relayed, name string) {
		// In the second round, the client knows whether the agent accepts lease IDs.
		for range 2 {
			for _, take := range takes {
				waiting, cancel := context.WithCancel(ctx)
				returned := make(chan struct{})
				r.once(`"term"`, func() bool { cancel(); <-returned; return true })
				_, err := take(r.client, waiting, name)
				close(returned)
				if !errors.Is(err, context.Canceled) {
					t.Fatal(err)
				}
				r.becomesIdle(t)
			}
			testbed.Check(t, held(t)(r.client.Lock(ctx, name)).Release())
		}
	})
}

func TestCallsThatAreCancelledAtAnyMomentLeaveTheirNamesFree(t *testing.T) {
	withEachAgent(t, func(t *testing.T, ctx context.Context, r *relayed, name string) {
		const calls = 90
		client := clientOf(t, r.agent)
		for i := range calls {
			waiting, cancel := context.WithCancel(ctx)
			time.AfterFunc(time.Duration(i*i)*2*time.Microsecond, cancel)
			if lease, err := takes[i%len(takes)](client, waiting, fmt.Sprint(name, "-", i)); err == nil {
				testbed.Check(t, lease.Release())
			} else if !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		r.becomesIdle(t)
	})
}

func TestLostMessagesLeaveTheNameFree(t *testing.T) {
	ctx, name := begin(t)
	r := newRelayed(t, ctx, voters, name)
	lose := func() bool { return false }

	r.once(`"term"`, lose)
	if _, err := r.client.Lock(ctx, name); !errors.Is(err, quorate.ErrUnreachable) {
		t.Fatal(err)
	}
	r.becomesIdle(t)

	// A campaign retries, and must not wait for its own lost lease.
	r.once(`"term"`, lose)
	lease := held(t)(r.client.Campaign(ctx, name))

	r.once("DELETE", lose)
	testbed.Check(t, lease.Release())
	r.becomesIdle(t)
}

func TestWhatAnEarlierAgentCannotDoIsSaid_a473ba2(t *testing.T) {
	ctx, name := begin(t)
	r := newRelayed(t, ctx, voters.Released(t, earlierAgent), name)
	if _, err := r.client.Holder(ctx, name); !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "upgrade") {
		t.Error(err)
	}
	r.once(`"term"`, func() bool { return false })
	if _, err := r.client.Lock(ctx, name); !errors.Is(err, quorate.ErrUnreachable) || len(r.log) != 1 {
		t.Fatal(err, len(r.log))
	}
	if line := <-r.log; !strings.Contains(line, "may stay locked") || !strings.Contains(line, name) {
		t.Error(line)
	}
}

func TestACancelledCallDoesNotWaitForAnAgentThatHangs(t *testing.T) {
	ctx, name := begin(t)
	r := newRelayed(t, ctx, voters, name)
	waiting, cancel := context.WithCancel(ctx)
	r.agent.Signal(syscall.SIGSTOP)
	r.once("POST", func() bool { cancel(); return true })
	// A call that had waited for its release would have logged the failure.
	if _, err := r.client.Lock(waiting, name); !errors.Is(err, context.Canceled) || len(r.log) > 0 {
		t.Fatal(err, len(r.log))
	}
}

func TestHoldersThatShareAClientReleaseOnlyTheirOwnLease(t *testing.T) {
	ctx, name := begin(t)
	client, two := clientOf(t, shared), quorate.Limit(2)
	first := held(t)(client.Lock(ctx, name, two))
	second := held(t)(client.Lock(first.Context(), name, two))
	testbed.Check(t, first.Release())
	third := held(t)(client.Lock(ctx, name, two))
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

func TestHolderNamesTheHolderOrNobody(t *testing.T) {
	ctx, name := begin(t)
	name += " a+b&c=/é"
	other := clientOf(t, voters.StartAgent(t, "other"))
	lease := held(t)(clientOf(t, shared).Campaign(ctx, name))
	if holder, err := other.Holder(ctx, name); holder == nil || *holder != (quorate.Holder{Identity: "shared", Term: lease.Term()}) {
		t.Fatal(holder, err)
	}
	testbed.Check(t, lease.Release())
	if holder, err := other.Holder(ctx, name); holder != nil || err != nil {
		t.Fatal(holder, err)
	}
}
