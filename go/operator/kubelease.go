package operator

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	election "k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/leaderelection"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	quorate "quorate.dev/go"
)

// Short, because Quorate's lease is released after the Kubernetes Lease, and must not expire meanwhile.
const kubeReleaseTimeout = time.Second

var errKubeLeaseLost = fmt.Errorf("%w: the Kubernetes Lease was not renewed in time", quorate.ErrStopped)

// kubeLease is the Kubernetes Lease of AlsoHoldLease. It is acquired after Quorate's lease, so that two replicas cannot
// deadlock by holding one each. A nil kubeLease does nothing.
type kubeLease struct {
	lock    resourcelock.Interface
	timed   *timedLock
	elector *election.LeaderElector
	// The soft and the hard deadline, counted from when the last renewal was sent.
	stopAfter, endAfter time.Duration

	renewing     context.Context
	stopRenewing context.CancelFunc
	// held is closed when the Lease is acquired, stopped when client-go has returned, and expired at the hard deadline.
	held, stopped, expired chan struct{}
	isStarted              bool
}

func newKubeLease(config *rest.Config, mgr manager.Manager, options manager.Options) (*kubeLease, error) {
	// controller-runtime's defaults.
	duration := ptr.Deref(options.LeaseDuration, 15*time.Second)
	deadline := ptr.Deref(options.RenewDeadline, 10*time.Second)
	retry := ptr.Deref(options.RetryPeriod, 2*time.Second)
	o := &kubeLease{
		lock: options.LeaderElectionResourceLockInterface,
		// The last quarter is for the process to exit.
		stopAfter: deadline, endAfter: duration - (duration-deadline)/4,
		held: make(chan struct{}), stopped: make(chan struct{}), expired: make(chan struct{}),
	}
	o.renewing, o.stopRenewing = context.WithCancel(context.Background())
	if options.LeaderElectionConfig != nil {
		config = options.LeaderElectionConfig
	}
	var err error
	if o.lock == nil {
		o.lock, err = leaderelection.NewResourceLock(rest.CopyConfig(config), mgr, leaderelection.Options{
			LeaderElection:             true,
			LeaderElectionResourceLock: options.LeaderElectionResourceLock,
			LeaderElectionID:           options.LeaderElectionID,
			LeaderElectionNamespace:    options.LeaderElectionNamespace,
			RenewDeadline:              deadline,
			LeaderLabels:               options.LeaderElectionLabels,
		})
		if err != nil {
			return nil, err
		}
	}
	o.timed = &timedLock{Interface: o.lock}
	// ReleaseOnCancel stays off, because it also releases after a failed renewal, while the work is still running.
	o.elector, err = election.NewLeaderElector(election.LeaderElectionConfig{
		Lock: o.timed, LeaseDuration: duration, RenewDeadline: deadline, RetryPeriod: retry, Name: o.lock.Describe(),
		Callbacks: election.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { close(o.held) },
			OnStoppedLeading: func() {},
		},
	})
	return o, err
}

// acquire waits for the Lease, and returns false if ctx is done first. It calls abort if the Lease is lost later.
func (o *kubeLease) acquire(ctx context.Context, abort func(cause error)) bool {
	o.isStarted = true
	go func() {
		defer close(o.stopped)
		o.elector.Run(o.renewing)
	}()
	select {
	case <-o.held:
		go o.watch(abort)
		return true
	case <-ctx.Done():
		return false
	}
}

// watch enforces the deadlines, counted from when the last renewal was sent. client-go counts from the response, which
// may be seconds late, while other replicas count from the write.
func (o *kubeLease) watch(abort func(cause error)) {
	for left := o.timed.remaining(o.stopAfter); left > 0; left = o.timed.remaining(o.stopAfter) {
		select {
		case <-time.After(left):
		case <-o.renewing.Done():
			return
		}
	}
	abort(errKubeLeaseLost)
	for left := o.timed.remaining(o.endAfter); left > 0; left = o.timed.remaining(o.endAfter) {
		time.Sleep(left)
	}
	close(o.expired)
}

// timedLock records when its last successful write was sent.
type timedLock struct {
	resourcelock.Interface
	sent atomic.Pointer[time.Time]
}

func (l *timedLock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.timed(func() error { return l.Interface.Create(ctx, record) })
}

func (l *timedLock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.timed(func() error { return l.Interface.Update(ctx, record) })
}

func (l *timedLock) timed(write func() error) error {
	sent := time.Now()
	err := write()
	if err == nil {
		l.sent.Store(&sent)
	}
	return err
}

// remaining returns how much of duration is left, counted from the last write. It requires a successful write.
func (l *timedLock) remaining(duration time.Duration) time.Duration {
	return duration - time.Since(*l.sent.Load())
}

func (o *kubeLease) expires() <-chan struct{} {
	if o == nil {
		return nil
	}
	return o.expired
}

func (o *kubeLease) release() error {
	if o == nil || !o.isStarted {
		return nil
	}
	o.stopRenewing()
	<-o.stopped
	ctx, cancel := context.WithTimeout(context.Background(), kubeReleaseTimeout)
	defer cancel()
	record, _, err := o.lock.Get(ctx)
	if err != nil || record.HolderIdentity != o.lock.Identity() {
		return err
	}
	now := metav1.Now()
	return o.lock.Update(ctx, resourcelock.LeaderElectionRecord{
		LeaderTransitions: record.LeaderTransitions, LeaseDurationSeconds: 1, AcquireTime: now, RenewTime: now,
	})
}
