//go:build linux

package quorate_test

import (
	"context"
	"errors"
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
