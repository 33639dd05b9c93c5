// Counter is an operator whose replicas never reconcile at the same time.
//
// For each ConfigMap with the label example.quorate.dev/counter it does a slow job again and again, and counts the
// jobs in data.count.
//
//	quorate agent --config quorate.yaml --socket agent.sock &
//	kubectl create configmap jobs && kubectl label configmap jobs example.quorate.dev/counter=yes
//	QUORATE_SOCKET=agent.sock go run ./counter
package main

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"quorate.dev/go/operator"
)

var (
	namespace = flag.String("namespace", "default", "the namespace of the ConfigMaps")
	election  = flag.String("election", "counter", "the name of the election")
	electBy   = flag.String("elect-by", "quorate", "how to elect the leader: quorate, lease (a Kubernetes Lease), or both (while migrating)")
	job       = flag.Duration("job", 200*time.Millisecond, "how long a job takes")
	every     = flag.Duration("every", time.Second, "the pause between two jobs")
)

func main() {
	flag.Parse()
	logger := logr.FromSlogHandler(slog.NewJSONHandler(os.Stderr, nil))
	ctrl.SetLogger(logger)
	klog.SetLogger(logger)
	if err := run(); err != nil {
		logger.Error(err, "exiting")
		os.Exit(1)
	}
}

func run() error {
	mgr, err := newManager()
	if err != nil {
		return err
	}
	reconciler := &counter{client: mgr.GetClient(), reader: mgr.GetAPIReader(), hasTerms: *electBy != "lease"}
	if err := ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}).WithEventFilter(onlyNew).Complete(reconciler); err != nil {
		return err
	}
	return mgr.Start(ctrl.SetupSignalHandler())
}

func newManager() (ctrl.Manager, error) {
	config, err := ctrl.GetConfig()
	if err != nil {
		return nil, err
	}
	counters, err := labels.Parse("example.quorate.dev/counter")
	if err != nil {
		return nil, err
	}
	options := ctrl.Options{
		LeaderElectionID: *election,
		Cache:            cache.Options{DefaultNamespaces: map[string]cache.Config{*namespace: {}}, DefaultLabelSelector: counters},
		Metrics:          metrics.Options{BindAddress: "0"},
	}
	// Its sources only read, so a standby may fill its caches.
	options.Controller.EnableWarmup = new(true)
	switch *electBy {
	case "quorate":
		return operator.NewManager(config, options)
	case "both":
		options.LeaderElectionNamespace = *namespace
		return operator.NewManager(config, options, operator.AlsoHoldLease())
	case "lease":
		options.LeaderElectionNamespace = *namespace
		options.LeaderElection, options.LeaderElectionReleaseOnCancel = true, true
		return ctrl.NewManager(config, options)
	}
	return nil, fmt.Errorf("--elect-by=%s: must be quorate, lease or both", *electBy)
}
