//go:build linux

package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
)

var errBadRow = errors.New("a bad row")

func expectCause(t *testing.T, election, expected string) {
	t.Helper()
	if cause := voters.FirstCause(t, election); cause != expected {
		t.Errorf("the cause is %s, and not %s", cause, expected)
	}
}

func TestLeadRecordsCause(t *testing.T) {
	t.Parallel()
	for event, c := range map[string]struct {
		cause string
		work  func(context.Context, context.CancelCauseFunc) error
	}{
		"error": {"error", func(context.Context, context.CancelCauseFunc) error { return errBadRow }},
		"nil":   {"resigned", func(context.Context, context.CancelCauseFunc) error { return nil }},
		"cancellation": {"shutdown", func(_ context.Context, cancel context.CancelCauseFunc) error {
			cancel(nil)
			return nil
		}},
		"error after cancellation": {"shutdown", func(_ context.Context, cancel context.CancelCauseFunc) error {
			cancel(nil)
			return errBadRow
		}},
		"Fail after cancellation": {"shutdown", func(ctx context.Context, cancel context.CancelCauseFunc) error {
			cancel(nil)
			<-ctx.Done()
			quorate.FromContext(ctx).Fail()
			return nil
		}},
		"Fail before cancellation": {"error", func(ctx context.Context, cancel context.CancelCauseFunc) error {
			quorate.FromContext(ctx).Fail()
			cancel(nil)
			return nil
		}},
		"cancellation with an error": {"resigned", func(_ context.Context, cancel context.CancelCauseFunc) error {
			cancel(errors.New("got a signal"))
			return errBadRow
		}},
	} {
		t.Run(event, func(t *testing.T) {
			ctx, name := setUp(t)
			leading, cancel := context.WithCancelCause(ctx)
			defer cancel(nil)
			_ = clientOf(t, sharedAgent).Lead(leading, name, func(ctx context.Context) error { return c.work(ctx, cancel) })
			expectCause(t, name, c.cause)
		})
	}
}

func TestFailRecordsErrorAndStopsNothing(t *testing.T) {
	ctx, name := setUp(t)
	lease := mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
	lease.Fail()
	testbed.Check(t, errors.Join(lease.Err(), lease.Release()))
	expectCause(t, name, "error")
}

func TestFailAfterStopKeepsCause(t *testing.T) {
	ctx, name := setUp(t)
	agent := voters.StartAgent(t, "resigning")
	lease := mustAcquire(t)(clientOf(t, agent).Campaign(ctx, name))
	voters.Quorate(t, "resign", "--address", agent.Address)
	waitForClose(t, "the stop", lease.Context().Done())
	lease.Fail()
	testbed.Check(t, lease.Release())
	expectCause(t, name, "operator")
}

// The agent would take an earlier release for a resignation, although its voters are at fault.
func TestReleaseAfterMissedRenewalFollowsSoftDeadlineOfAgent(t *testing.T) {
	ctx, name := setUp(t)
	const stopIn = 5 * time.Second
	granted, deleted := make(chan time.Time, 1), make(chan time.Time, 1)
	routes := http.NewServeMux()
	routes.HandleFunc("POST /leases", func(w http.ResponseWriter, _ *http.Request) {
		granted <- time.Now()
		fmt.Fprintf(w, `{"id": "1", "stopInMs": %d, "endsInMs": 60000}`, stopIn.Milliseconds())
	})
	routes.HandleFunc("DELETE /leases/1", func(http.ResponseWriter, *http.Request) { deleted <- time.Now() })
	agent := httptest.NewServer(routes)
	defer agent.Close()

	lease := mustAcquire(t)(connect(t, quorate.Config{Address: agent.Listener.Addr().String()}).Campaign(ctx, name))
	// The agent's deadline counts from its receipt of the request, which a busy machine may delay at will.
	earliest := (<-granted).Add(stopIn)
	<-lease.Context().Done()
	if time.Until(earliest) > 200*time.Millisecond {
		t.Skip("the request was too slow")
	}
	testbed.Check(t, lease.Release())
	if early := earliest.Sub(<-deleted); early > 0 {
		t.Error("released too early by ", early)
	}
}

// Other goroutines of the work may still run.
func TestPanicOfWorkLetsLeaseExpire(t *testing.T) {
	ctx, name := setUp(t)
	var lease *quorate.Lease
	func() {
		defer func() { _ = recover() }()
		_ = clientOf(t, sharedAgent).Lead(ctx, name, func(ctx context.Context) error {
			lease = quorate.FromContext(ctx)
			panic(errBadRow)
		})
	}()
	mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
	if err := lease.Err(); !errors.Is(err, quorate.ErrStopped) {
		t.Error(err)
	}
}

func TestAgentOfLastReleaseAcceptsReleaseAfterFail(t *testing.T) {
	ctx, name := setUp(t)
	client, hold := clientOf(t, voters.WithLastRelease(t).StartAgent(t, "released")), quorate.HoldAtLeast(time.Hour)
	for _, lease := range []*quorate.Lease{
		mustAcquire(t)(client.Campaign(ctx, name)),
		mustAcquire(t)(client.Campaign(ctx, name+"-held", hold)),
		mustAcquire(t)(client.Lock(ctx, name+"-lock", hold)),
	} {
		lease.Fail()
		if err := lease.Release(); err != nil {
			t.Error(lease, err)
		}
	}
}
