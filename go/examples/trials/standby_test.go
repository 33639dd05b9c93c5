//go:build linux

package trials

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
	"quorate.dev/go/operator"
)

// calls counts how often a part of a controller has run on a standby, and on the leader.
type calls struct{ asStandby, asLeader atomic.Int64 }

func (c *calls) count(ctx context.Context) {
	if _, err := quorate.Term(ctx); err == quorate.ErrNoLease {
		c.asStandby.Add(1)
	} else {
		c.asLeader.Add(1)
	}
}

func TestStandbyRunsSourcesAndHandlersOnlyWithWarmup(t *testing.T) {
	t.Parallel()
	ctrl.SetLogger(logr.Discard())
	for name, c := range map[string]struct{ ofManager, ofController *bool }{
		"by default":            {},
		"on for the manager":    {ofManager: new(true)},
		"on for one controller": {ofController: new(true)},
	} {
		t.Run(name, func(test *testing.T) {
			t := newTrial(test)
			isWarm := c.ofManager != nil || c.ofController != nil
			other, err := quorate.New(quorate.Config{Socket: voters.StartAgent(t, t.name+"-leader").Socket})
			testbed.Check(t, err)
			leader, err := other.Campaign(t.Context(), t.name)
			testbed.Check(t, err)

			options := ctrl.Options{LeaderElectionID: t.name, Cache: cache.Options{DefaultNamespaces: map[string]cache.Config{t.name: {}}}}
			options.Metrics.BindAddress = "0"
			options.Controller.EnableWarmup = c.ofManager
			agent := voters.StartAgent(t, t.name+"-standby")
			mgr, err := operator.NewManager(config, options, operator.Agent(quorate.Config{Socket: agent.Socket}))
			testbed.Check(t, err)
			var sources, handlers, reconciles calls
			testbed.Check(t, ctrl.NewControllerManagedBy(mgr).Named(t.name).
				WithOptions(controller.Options{EnableWarmup: c.ofController}).
				WatchesRawSource(source.Func(func(ctx context.Context, _ workqueue.TypedRateLimitingInterface[ctrl.Request]) error {
					sources.count(ctx)
					return nil
				})).
				Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []ctrl.Request {
					handlers.count(ctx)
					return []ctrl.Request{{NamespacedName: client.ObjectKeyFromObject(object)}}
				})).
				Complete(reconcile.Func(func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
					reconciles.count(ctx)
					return ctrl.Result{}, nil
				})))
			stopped := make(chan error)
			go func() { stopped <- mgr.Start(t.Context()) }()
			t.Cleanup(func() { testbed.Check(t, <-stopped) })

			agent.WaitForCampaign(t)
			if isWarm {
				testbed.Eventually(t, "a source and a handler on the standby", func() bool {
					return sources.asStandby.Load() > 0 && handlers.asStandby.Load() > 0
				})
			}
			testbed.Check(t, leader.Release())
			// With warmup, this is the request that the standby has queued.
			testbed.Eventually(t, "a reconcile", func() bool { return reconciles.asLeader.Load() > 0 })
			if count := reconciles.asStandby.Load(); count > 0 {
				t.Errorf("the standby has reconciled %d times", count)
			}
			if count := sources.asStandby.Load() + handlers.asStandby.Load(); !isWarm && count > 0 {
				t.Errorf("the standby has run a source or a handler %d times", count)
			}
		})
	}
}

func TestNoAgentModeUsesTermZeroAndWarns(test *testing.T) {
	t := newTrial(test)
	env := []string{"KUBECONFIG=" + proxy(test, new(atomic.Bool)), "QUORATE_NO_AGENT=true", "KUBERNETES_SERVICE_HOST="}
	r := replica{Process: testbed.Start(t, env, counter, "--namespace", t.name, "--elect-by", "both")}
	r.WaitForOutput(t, "job ended")
	r.Signal(syscall.SIGTERM)
	if log := r.WaitForSuccess(t); !strings.Contains(log, "without an agent") || strings.Contains(log, "acquired") || r.jobs()[0].term != 0 {
		t.Error(log)
	}
}
