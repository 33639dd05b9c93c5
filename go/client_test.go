//go:build linux

package quorate_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
)

func TestLocksExcludeEachOtherAndTermsGrow(t *testing.T) {
	ctx, name := setUp(t)
	var holders, last atomic.Uint64
	var group sync.WaitGroup
	overTCP := connect(t, quorate.Config{Address: voters.StartAgent(t, "other").Address})
	for _, client := range []*quorate.Client{clientOf(t, sharedAgent), clientOf(t, sharedAgent), overTCP, overTCP} {
		group.Go(func() {
			for range 5 {
				lease, err := client.Lock(ctx, name)
				if err != nil {
					t.Error(err)
					return
				}
				if holders.Add(1) != 1 || last.Swap(lease.Term()) >= lease.Term() {
					t.Errorf("%v overlaps with another holder, or its term did not increase", lease)
				}
				time.Sleep(30 * time.Millisecond)
				holders.Store(0)
				if err := errors.Join(lease.Release(), lease.Release()); err != nil {
					t.Error(err)
				}
				if _, err := quorate.Term(lease.Context()); err != quorate.ErrReleased || !isClosed(lease.Ended()) {
					t.Errorf("after the release: %v", err)
				}
			}
		})
	}
	group.Wait()
}

func TestHoldAtLeastAppliesOnlyAfterSuccess(t *testing.T) {
	ctx, name := setUp(t)
	client, hold := clientOf(t, sharedAgent), quorate.HoldAtLeast(time.Hour)
	failure := errors.New("failed")
	if err := client.Lead(ctx, name, func(context.Context) error { return failure }, hold); err != failure {
		t.Fatal(err)
	}
	if err := mustAcquire(t)(client.Lock(ctx, name, hold)).ReleaseNow(); err != nil {
		t.Fatal(err)
	}
	if err := mustAcquire(t)(client.Lock(ctx, name, hold)).Release(); err != nil {
		t.Fatal(err)
	}
	if _, err := client.TryLock(ctx, name); !errors.Is(err, quorate.ErrLocked) {
		t.Fatal(err)
	}
}

func TestErrLockedNamesHolder(t *testing.T) {
	ctx, name := setUp(t)
	lease := mustAcquire(t)(clientOf(t, sharedAgent).Lock(ctx, name))
	other := clientOf(t, voters.StartAgent(t, "other"))
	_, err := other.TryLock(ctx, name)
	var agentErr *quorate.Error
	if !errors.Is(err, quorate.ErrLocked) || !errors.As(err, &agentErr) || agentErr.Holder == nil ||
		*agentErr.Holder != (quorate.Holder{Identity: "shared", Term: lease.Term()}) {
		t.Fatalf("%#v", err)
	}
	// On a busy machine the deadline may come before the refusal.
	testbed.Eventually(t, "a refusal before the deadline", func() bool {
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err = other.Lock(short, name); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		return errors.Is(err, quorate.ErrLocked)
	})
}

func TestExpiredLeaseOfCrashedHolderIsUndecided(t *testing.T) {
	ctx, name := setUp(t)
	agent := voters.StartAgent(t, "crashed")
	lease := mustAcquire(t)(clientOf(t, agent).Lock(ctx, name))
	agent.Signal(syscall.SIGKILL)
	agent.Wait(t)
	voters.ExpireLease(t, name)
	// Without a deadline, this is a single try.
	_, err := clientOf(t, sharedAgent).TryLock(context.WithoutCancel(ctx), name)
	agentErr, _ := errors.AsType[*quorate.Error](err)
	if errors.Is(err, quorate.ErrLocked) || !errors.Is(err, quorate.ErrUndecided) || agentErr.RetryInMs <= 0 ||
		agentErr.Holder == nil || *agentErr.Holder != (quorate.Holder{Identity: "crashed", Term: lease.Term()}) {
		t.Fatalf("%#v", err)
	}
}

func TestLockWaitsWhileAgentRestartsAndWarnsOnce(t *testing.T) {
	ctx, name := setUp(t)
	first := mustAcquire(t)(clientOf(t, sharedAgent).Lock(ctx, name))
	agent, log := voters.StartAgent(t, "restarting"), make(logLines, 10)
	client, err := quorate.New(quorate.Config{Socket: agent.Socket, Logger: slog.New(slog.NewTextHandler(log, nil))})
	testbed.Check(t, err)
	result := make(chan error, 1)
	go func() {
		lease, err := client.Lock(ctx, name)
		if err == nil {
			err = lease.Release()
		}
		result <- err
	}()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		agent.WaitForLockRequest(t)
		agent.Signal(signal)
		agent.Wait(t)
		// Long enough for several requests to fail.
		select {
		case err := <-result:
			t.Fatal("Lock has returned: ", err)
		case <-time.After(time.Second):
		}
		agent.Restart(t)
	}
	testbed.Check(t, first.Release())
	testbed.Check(t, <-result)
	warnings := 0
	for len(log) > 0 {
		warnings += strings.Count(<-log, "cannot request the lock")
	}
	if warnings != 1 {
		t.Fatal(warnings, " warnings")
	}
}

func TestLockWithoutAgentEndsAtDeadlineWithCause(t *testing.T) {
	ctx, name := setUp(t)
	missing := connect(t, quorate.Config{Socket: filepath.Join(testbed.TempDir(t), "missing.sock")})
	short, cancel := context.WithTimeout(ctx, 2100*time.Millisecond)
	defer cancel()
	if _, err := missing.Lock(short, name); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, quorate.ErrUnreachable) {
		t.Fatal(err)
	}
}

func TestLockKeepsCauseIfDeadlineExpiresDuringRetry(t *testing.T) {
	ctx, name := setUp(t)
	socket := filepath.Join(testbed.TempDir(t), "agent.sock")
	// From the warning about the first try on, the socket takes connections and never responds.
	client, err := quorate.New(quorate.Config{Socket: socket, Logger: slog.New(slog.NewTextHandler(listenOnWrite{t, socket}, nil))})
	testbed.Check(t, err)
	short, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := client.Lock(short, name); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, quorate.ErrUnreachable) {
		t.Fatal(err)
	}
}

// listenOnWrite is a log whose first line opens a socket.
type listenOnWrite struct {
	t      *testing.T
	socket string
}

func (l listenOnWrite) Write(line []byte) (int, error) {
	if listener, err := net.Listen("unix", l.socket); err == nil {
		l.t.Cleanup(func() { listener.Close() })
	}
	return len(line), nil
}

func TestLockFailsAtOnceIfAgentIsFull(t *testing.T) {
	ctx, name := setUp(t)
	agent := voters.StartAgent(t, "full")
	agent.RestartWith(t, "--max-leases", "1")
	client := clientOf(t, agent)
	mustAcquire(t)(client.Lock(ctx, name))
	_, err := client.Lock(ctx, name+"-too")
	if agentErr, ok := errors.AsType[*quorate.Error](err); !ok || agentErr.Status != http.StatusTooManyRequests || ctx.Err() != nil {
		t.Fatal(err)
	}
}

func TestLimitAssignsDistinctSlots(t *testing.T) {
	ctx, name := setUp(t)
	client := clientOf(t, sharedAgent)
	one := mustAcquire(t)(client.Lock(ctx, name, quorate.Limit(2)))
	two := mustAcquire(t)(client.Lock(ctx, name, quorate.Limit(2)))
	if _, err := client.TryLock(ctx, name, quorate.Limit(2)); !errors.Is(err, quorate.ErrLocked) || one.Slot()+two.Slot() != 1 {
		t.Fatal(one, two, err)
	}
}

func TestLeaseOutlivesTTLAndAcquireContext(t *testing.T) {
	ctx, name := setUp(t)
	type key struct{}
	waiting, cancel := context.WithCancel(context.WithValue(ctx, key{}, "kept"))
	lease := mustAcquire(t)(clientOf(t, sharedAgent).Lock(waiting, name))
	cancel()
	time.Sleep(11 * time.Second)
	if term, err := quorate.Term(lease.Context()); err != nil || term != lease.Term() || lease.Context().Value(key{}) != "kept" {
		t.Fatal(term, err)
	}
}

func TestInvalidUsageFailsFastWithCause(t *testing.T) {
	ctx, name := setUp(t)
	client := clientOf(t, sharedAgent)
	missing := connect(t, quorate.Config{Socket: filepath.Join(testbed.TempDir(t), "missing.sock")})
	errorOf := func(_ any, err error) error { return err }
	for substring, err := range map[string]error{
		"HOST:PORT":    errorOf(quorate.New(quorate.Config{Address: "http://localhost:9797"})),
		"one of them":  errorOf(quorate.New(quorate.Config{Address: "localhost:9797", Socket: "agent.sock"})),
		"missing.sock": errorOf(missing.TryLock(ctx, name)),
		"ttlMs":        errorOf(client.Campaign(ctx, name, quorate.TTL(time.Millisecond))),
		"HTTP 400":     errorOf(client.Campaign(ctx, "")),
		"UTF-8":        errorOf(client.Lock(ctx, "caf\xe9")),
		"one leader":   errorOf(client.Campaign(ctx, name, quorate.Limit(2))),
		"has no lease": errorOf(quorate.Term(ctx)),
	} {
		if err == nil || !strings.Contains(err.Error(), substring) {
			t.Errorf("no %q in: %v", substring, err)
		}
	}
}

func TestRemoteClientAuthenticatesWithToken(t *testing.T) {
	ctx, name := setUp(t)
	file := filepath.Join(testbed.TempDir(t), "token")
	testbed.Check(t, os.WriteFile(file, []byte("a-token-for-this-test\n"), 0o600))
	agent := voters.StartAgent(t, "guarded", "QUORATE_HTTP_RESIGN_TOKEN_FILE="+file)
	var agentErr *quorate.Error
	for _, token := range []string{"", "a-token-for-this-test\n"} {
		client := connect(t, quorate.Config{Address: agent.Address, Token: token})
		client.SetHost("agent.example")
		_, err := client.Lock(ctx, name)
		if isRefused := errors.As(err, &agentErr) && agentErr.Code == "forbidden"; isRefused != (token == "") || !isRefused && err != nil {
			t.Errorf("with %q: %v", token, err)
		}
	}
}

// Whatever happens to the first holder's agent, its lease has ended before the next holder begins.
func TestLeaseEndsBeforeSuccessorDespiteAgentFault(t *testing.T) {
	t.Parallel()
	for fault, cause := range map[string]func(*testing.T, *testbed.Agent, *testbed.Network){
		"agent hangs":      func(_ *testing.T, a *testbed.Agent, _ *testbed.Network) { a.Signal(syscall.SIGSTOP) },
		"agent is killed":  func(_ *testing.T, a *testbed.Agent, _ *testbed.Network) { a.Signal(syscall.SIGKILL) },
		"agent is cut off": func(_ *testing.T, a *testbed.Agent, _ *testbed.Network) { a.Network.Cut() },
		"agent restarts": func(t *testing.T, a *testbed.Agent, _ *testbed.Network) {
			a.Signal(syscall.SIGKILL)
			a.Wait(t)
			a.Restart(t)
		},
		"responses are late, then agent is killed": func(_ *testing.T, a *testbed.Agent, toAgent *testbed.Network) {
			toAgent.Delay(1500 * time.Millisecond)
			time.AfterFunc(4*time.Second, func() { a.Signal(syscall.SIGKILL) })
		},
	} {
		t.Run(fault, func(t *testing.T) {
			ctx, name := setUp(t)
			agent, toAgent := voters.StartAgent(t, "first"), new(testbed.Network)
			first := mustAcquire(t)(connect(t, quorate.Config{Address: toAgent.Relay(t, agent.Socket)}).Campaign(ctx, name))
			// Unlike the lease's own context, a derived context does not read the clock in Err.
			work, cancel := context.WithCancel(first.Context())
			defer cancel()
			cause(t, agent, toAgent)
			next := mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
			if !isClosed(first.Ended()) || !errors.Is(context.Cause(work), quorate.ErrStopped) || next.Term() <= first.Term() {
				t.Fatalf("%v begins; %v: ended %v, %v", next, first, isClosed(first.Ended()), context.Cause(work))
			}
		})
	}
}

func TestLeaseExpiresDuringSuspend(t *testing.T) {
	ctx, name := setUp(t)
	agent := voters.StartAgent(t, "suspended")
	client := clientOf(t, agent)
	suspend := client.Suspendable()
	polled, waiting := mustAcquire(t)(client.Lock(ctx, name)), mustAcquire(t)(client.Lock(ctx, name+"-too"))
	suspend(time.Hour)
	if polled.Context().Err() == nil {
		t.Error("the context has not read the clock")
	}
	waitForClose(t, "the end", waiting.Ended())
}

// A time namespace advances only CLOCK_BOOTTIME, as a suspend does.
func TestClockIncludesSuspend(t *testing.T) {
	t.Parallel()
	before := quorate.Now()
	shown := testbed.Start(t, []string{"SHOW_CLOCK=yes"},
		"unshare", "--user", "--map-root-user", "--time", "--boottime=36000", "--fork", "--kill-child", os.Args[0]).WaitForSuccess(t)
	if inside, err := time.ParseDuration(shown); err != nil || inside-before < 10*time.Hour {
		t.Fatal(before, shown, err)
	}
}

func TestLeaseIsRenewedAfterLongWait(t *testing.T) {
	ctx, name := setUp(t)
	first := mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
	agent := voters.StartAgent(t, "waiting")
	client := clientOf(t, agent)
	suspend := client.Suspendable()
	go func() {
		agent.WaitForCampaign(t)
		suspend(time.Hour)
		first.Release()
	}()
	next := mustAcquire(t)(client.Campaign(ctx, name))
	// Without the initial keep-alive, the client would release this lease as expired, and campaign again.
	if count := agent.Metric(t, `quorate_lease_wait_seconds_count{kind="campaign"}`); next.Err() != nil || count != "1" {
		t.Fatal(next.Err(), count)
	}
}

func TestLeadDrainsWorkThenCampaignsAgain(t *testing.T) {
	ctx, name := setUp(t)
	agent := voters.StartAgent(t, "leading")
	// Lead starts while the agent is down.
	agent.Signal(syscall.SIGKILL)
	agent.Wait(t)
	begun, drained, result := make(chan context.Context), make(chan struct{}), make(chan error)
	leading, cancel := context.WithCancel(ctx)
	go func() {
		result <- clientOf(t, agent).Lead(leading, name, func(ctx context.Context) error {
			begun <- ctx
			<-ctx.Done()
			<-drained
			return ctx.Err()
		})
	}()
	agent.Restart(t)
	work := <-begun
	voters.Quorate(t, "resign", "--address", agent.Address, "--for", "1s")
	waitForClose(t, "the stop", work.Done())
	// Longer than the validity that the lease had before the stop.
	short, stop := context.WithTimeout(ctx, 11*time.Second)
	defer stop()
	if next, err := clientOf(t, sharedAgent).Lock(short, name); err == nil || isClosed(quorate.FromContext(work).Ended()) {
		t.Fatal("the lease has ended while its work drains: ", next)
	}
	close(drained)
	if again := <-begun; quorate.FromContext(again).Term() <= quorate.FromContext(work).Term() {
		t.Error("no larger term")
	}
	cancel()
	if err := <-result; err != context.Canceled {
		t.Fatal(err)
	}
}

func TestLeadKeepsLeaseWhileCancelledWorkDrains(t *testing.T) {
	ctx, name := setUp(t)
	client := clientOf(t, sharedAgent)
	leading, cancel := context.WithCancel(ctx)
	defer cancel()
	err := client.Lead(leading, name, func(work context.Context) error {
		cancel()
		waitForClose(t, "the stop", work.Done())
		// Longer than the validity that the lease had before the stop.
		short, stop := context.WithTimeout(ctx, 11*time.Second)
		defer stop()
		if next, err := client.Lock(short, name); err == nil || isClosed(quorate.FromContext(work).Ended()) {
			t.Error("the lease has ended while its work drains: ", next)
		}
		return nil
	})
	testbed.Check(t, err)
}

func TestExitAtEnd(t *testing.T) {
	t.Parallel()
	holder := func(t *testing.T, agent *testbed.Agent, env ...string) *testbed.Process {
		process := testbed.Start(t, append(env, "QUORATE_SOCKET="+agent.Socket), os.Args[0])
		process.WaitForOutput(t, "elected")
		return process
	}
	t.Run("ends work that ignores its context", func(t *testing.T) {
		ctx, name := setUp(t)
		agent := voters.StartAgent(t, "first")
		process := holder(t, agent, "HOLD="+name)
		agent.Signal(syscall.SIGSTOP)
		mustAcquire(t)(clientOf(t, sharedAgent).Campaign(ctx, name))
		if _, hasExited := process.Exited(); !hasExited {
			t.Fatal("the old holder is still running")
		}
		// On a busy machine, the kernel's SIGKILL may come first.
		if end := process.Wait(t); end != "exit status 75" && end != "signal: killed" {
			t.Fatal(end)
		}
	})
	t.Run("kills a frozen process", func(t *testing.T) {
		_, name := setUp(t)
		process := holder(t, sharedAgent, "HOLD="+name)
		process.Signal(syscall.SIGSTOP)
		if end := process.Wait(t); end != "signal: killed" {
			t.Fatal(end)
		}
	})
	t.Run("spares a process that renews, and one that has released", func(t *testing.T) {
		_, name := setUp(t)
		processes := []*testbed.Process{holder(t, sharedAgent, "HOLD="+name, "RELEASE=yes"), holder(t, sharedAgent, "HOLD="+name)}
		time.Sleep(11 * time.Second)
		for _, process := range processes {
			if _, hasExited := process.Exited(); hasExited {
				t.Error(process.Wait(t))
			}
		}
	})
}
