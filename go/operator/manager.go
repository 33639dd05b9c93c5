// Package operator lets Quorate elect the leader of a controller-runtime manager. In main, replace one call:
//
//	mgr, err := operator.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{LeaderElectionID: "ledger"})
//
// Reconcile gets the fencing token from [quorate.Term]. When the leader must stop working, the manager stops and its
// Start method returns an error. The lease is released only after all runnables have returned. If any is still running
// at the lease's hard deadline, the process exits ([quorate.ExitAtEnd]). See docs/libraries/go.md.
package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/key"
)

const (
	// controller-runtime's default of GracefulShutdownTimeout.
	defaultGrace = 30 * time.Second
	// Longer than any process runs, but small enough for an int32 of seconds.
	never = 20 * 365 * 24 * time.Hour
)

// An Option configures the manager's election.
type Option func(*settings)

type settings struct {
	agent         quorate.Config
	alsoHoldLease bool
}

// Agent configures the connection to the agent. The default is the Unix socket at $QUORATE_SOCKET.
func Agent(config quorate.Config) Option {
	return func(s *settings) { s.agent = config }
}

// AlsoHoldLease makes the leader also hold the Kubernetes Lease that the manager's options describe. Use it for the one
// release that migrates to Quorate, while old replicas that only use the Lease may still be running.
func AlsoHoldLease() Option {
	return func(s *settings) { s.alsoHoldLease = true }
}

// NewManager is like ctrl.NewManager, but Quorate elects the leader. options.LeaderElectionID names the election.
//
// Leader election is always on, regardless of options.LeaderElection. The other leader election options apply only with
// [AlsoHoldLease].
//
// For development, set QUORATE_NO_AGENT=true to skip the election. The manager then needs no agent, starts immediately
// with term 0, and logs a warning. Setting the variable in a pod, or with an agent configured, is an error.
//
// Run all of the leader's work in controllers or runnables (mgr.Add). The lease is released when they have returned. So
// a goroutine that waits for mgr.Elected, or a call deferred in main, may overlap with the next leader.
//
// As with any elected manager, the process must exit when Start has returned. The manager stops as follows:
//
//   - If Start's context is cancelled, the runnables stop, the lease is released, and Start returns nil.
//   - At a handover, or if renewals fail, all runnables are cancelled at once, and Start returns [quorate.ErrStopped].
//   - If runnables still run at the lease's hard deadline, the process exits with code 75 ([quorate.ExitAtEnd]).
//   - If runnables still run after GracefulShutdownTimeout, Start returns an error, and the lease has to expire.
//
// The history records a shutdown if Start's context is cancelled, and an error if a runnable has failed before that.
func NewManager(config *rest.Config, options manager.Options, more ...Option) (manager.Manager, error) {
	var s settings
	for _, option := range more {
		option(&s)
	}
	if options.LeaderElectionID == "" {
		return nil, errors.New("quorate: set LeaderElectionID in the manager's options: it names the election")
	}
	if options.LeaderElectionResourceLockInterface != nil && !s.alsoHoldLease {
		return nil, errors.New("quorate: remove LeaderElectionResourceLockInterface, or hold that lock too, with AlsoHoldLease")
	}
	if options.Logger.GetSink() == nil {
		options.Logger = log.Log
	}
	m := &electedManager{
		name:   options.LeaderElectionID,
		logger: options.Logger.WithName("quorate").WithValues("election", options.LeaderElectionID),
		grace:  ptr.Deref(options.GracefulShutdownTimeout, defaultGrace),
	}
	s.agent.Logger = cmp.Or(s.agent.Logger, slog.New(logr.ToSlogHandler(options.Logger.WithName("quorate"))))
	hasNoAgent, err := runsWithoutAgent(s.agent)
	if err != nil {
		return nil, err
	}
	if !hasNoAgent {
		if m.client, err = quorate.New(s.agent); err != nil {
			return nil, err
		}
	}
	m.running, m.stop = context.WithCancelCause(context.Background())
	m.base, m.cancelRunnables = context.WithCancel(context.Background())
	if m.Manager, err = manager.New(config, m.overrideOptions(options)); err != nil {
		return nil, err
	}
	if err := m.Add(onStop(func() { m.stopFor(errStopRequested) })); err != nil {
		return nil, err
	}
	if s.alsoHoldLease && !hasNoAgent {
		if m.kubeLease, err = newKubeLease(config, m.Manager, options); err != nil {
			return nil, fmt.Errorf("quorate: AlsoHoldLease: %w", err)
		}
	}
	return m, nil
}

// electedManager wraps a controller-runtime manager, and holds the lease until that manager has stopped.
type electedManager struct {
	manager.Manager
	name   string
	logger logr.Logger
	grace  time.Duration
	// Nil with QUORATE_NO_AGENT.
	client *quorate.Client
	// Nil without AlsoHoldLease.
	kubeLease *kubeLease

	// Cancelled, with a cause, when the manager must stop.
	running context.Context
	stop    context.CancelCauseFunc
	// Cancelling base cancels the contexts of all runnables.
	base            context.Context
	cancelRunnables context.CancelFunc

	isStarted atomic.Bool
	// The context of Start, which sets it before anything runs.
	startCtx context.Context
	// lease is set once elected, for the release. leading exposes the same lease to the runnables, and is set only once
	// the Kubernetes Lease of AlsoHoldLease is held too.
	lease, leading atomic.Pointer[quorate.Lease]
}

// overrideOptions disables the timeouts of the manager and of client-go, so that only this package decides when to
// stop.
func (m *electedManager) overrideOptions(options manager.Options) manager.Options {
	options.LeaderElection = m.client != nil
	options.LeaderElectionResourceLockInterface = &startupLock{name: m.name, campaign: m.campaign}
	options.LeaderElectionReleaseOnCancel = false
	// If client-go timed out, the manager would return without waiting for its runnables.
	options.LeaseDuration, options.RenewDeadline, options.RetryPeriod = new(2*never), new(never), new(time.Hour)
	// Without a timeout, the inner Start returns only after all runnables have returned.
	options.GracefulShutdownTimeout = new(time.Duration(-1))
	userBaseContext := options.BaseContext
	if userBaseContext == nil {
		userBaseContext = context.Background
	}
	options.BaseContext = func() context.Context {
		ctx, cancel := context.WithCancel(userBaseContext())
		context.AfterFunc(m.base, cancel)
		return leaseContext{ctx, &m.leading}
	}
	return options
}

// onStop is a runnable that calls its function when the manager starts to stop, including after a runnable fails.
type onStop func()

func (onStop) NeedLeaderElection() bool { return false }

func (f onStop) Start(ctx context.Context) error {
	<-ctx.Done()
	f()
	return nil
}

// leaseContext is created before the election, and carries the lease once the election is won.
type leaseContext struct {
	context.Context
	lease *atomic.Pointer[quorate.Lease]
}

func (c leaseContext) Value(k any) any {
	if k == (key.Lease{}) {
		return c.lease.Load()
	}
	return c.Context.Value(k)
}

// campaign waits for the election, and reports whether the work may start. If not, the manager is stopping.
func (m *electedManager) campaign() bool {
	lease, err := m.acquireLease()
	if err != nil {
		m.stop(err)
		return false
	}
	m.lease.Store(lease)
	context.AfterFunc(lease.Context(), func() { m.abort(context.Cause(lease.Context())) })
	if m.kubeLease != nil && !m.kubeLease.acquire(m.running, m.abort) {
		return false
	}
	m.leading.Store(lease)
	return lease.Err() == nil && m.running.Err() == nil
}

func (m *electedManager) acquireLease() (*quorate.Lease, error) {
	if m.client == nil {
		m.logger.Info("WARNING: running without an agent and without an election, because " + noAgentVariable +
			" is set; nothing keeps another replica from working at the same time")
		// A resource that has seen a real term rejects term 0, and term 0 never fences out a real leader.
		return quorate.FakeLease(m.running, m.name, 0), nil
	}
	lease, err := m.client.Campaign(m.running, m.name, quorate.ExitAtEnd())
	if err == nil {
		m.logger.Info("elected", "term", lease.Term())
	}
	return lease, err
}

// abort stops the manager, and cancels all runnables at once. By itself, the manager would cancel the controllers only
// after the runnables that need no election have ended.
func (m *electedManager) abort(cause error) {
	if m.running.Err() == nil {
		m.logger.Info("stopping the manager", "cause", cause.Error())
	}
	m.stopFor(cause)
	m.cancelRunnables()
}

// stopFor stops the manager, and records why its leadership ends.
func (m *electedManager) stopFor(cause error) {
	m.recordCause()
	m.stop(cause)
}

// recordCause records the cancellation of Start's context. A manager that stops without it has failed, unless the lease
// has told it to stop. The lease keeps the first cause.
func (m *electedManager) recordCause() {
	lease := m.lease.Load()
	if lease == nil {
		return
	}
	lease.Context().Value(key.RecordCancellation{}).(func(context.Context))(m.startCtx)
	lease.Fail()
}

// errStopRequested is the cause if the caller of Start, or the inner manager, requested the stop.
var errStopRequested = errors.New("asked to stop")

// Start returns nil after ctx has ended and the runnables have stopped, and an error that matches
// [quorate.ErrStopped] if the leadership ended first.
func (m *electedManager) Start(ctx context.Context) error {
	if m.isStarted.Swap(true) {
		return errors.New("manager already started")
	}
	m.startCtx = ctx
	defer context.AfterFunc(ctx, func() { m.stopFor(errStopRequested) })()
	if m.client == nil {
		// Bypass client-go, which would log that it has acquired a lease.
		m.campaign()
	}
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan error, 1)
	// Before it returns, the inner Start waits for the runnables and for campaign.
	go func() { returned <- m.Manager.Start(inner) }()

	var err error
	select {
	case err = <-returned:
		m.stop(errStopRequested)
	case <-m.running.Done():
		cancel()
		select {
		case err = <-returned:
		case <-after(m.grace):
			return fmt.Errorf("quorate: runnables did not stop within %s; the lease is held until the process exits", m.grace)
		case <-m.kubeLease.expires():
			return errKubeLeaseLost
		}
	}
	m.release()
	// Runnables that were aborted may have returned the error of their context.
	cause := context.Cause(m.running)
	if cause == errStopRequested || err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	// In a pod, the agent may get its SIGTERM just before this process.
	if ctx.Err() != nil {
		return nil
	}
	return cause
}

// after is like time.After, but never fires for a negative duration, which means "no limit" in the manager's options.
func after(duration time.Duration) <-chan time.Time {
	if duration < 0 {
		return nil
	}
	return time.After(duration)
}

// release releases both leases. Call it only after all runnables have returned.
func (m *electedManager) release() {
	lease := m.lease.Load()
	if lease == nil {
		return
	}
	// The election may have been won just as the manager began to stop.
	m.recordCause()
	// Release the Kubernetes Lease first, so that the next leader finds it free.
	if err := m.kubeLease.release(); err != nil {
		m.logger.Error(err, "cannot release the Kubernetes Lease; it will expire")
	}
	if err := lease.Release(); err != nil {
		m.logger.Error(err, "cannot release the lease; it will expire")
		return
	}
	m.logger.Info("released", "term", lease.Term())
}
