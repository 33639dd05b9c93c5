package operator_test

import (
	"log"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	ctrl "sigs.k8s.io/controller-runtime"

	"quorate.dev/go/operator"
)

func TestWrongOptionsSayWhatToChange(t *testing.T) {
	t.Setenv("QUORATE_SOCKET", "")
	for words, options := range map[string]ctrl.Options{
		"set LeaderElectionID": {},
		"set QUORATE_SOCKET":   {LeaderElectionID: "ledger"},
		"AlsoHoldLease":        {LeaderElectionID: "ledger", LeaderElectionResourceLockInterface: &resourcelock.LeaseLock{}},
	} {
		if _, err := operator.NewManager(&rest.Config{}, options); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("no %q in: %v", words, err)
		}
	}
}

// A whole operator is in go/examples/counter.
func ExampleNewManager() {
	mgr, err := operator.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{LeaderElectionID: "ledger"})
	if err != nil {
		log.Fatal(err)
	}
	// Add controllers and webhooks as ever. Reconcile calls quorate.Term(ctx).
	if err := mgr.Start(ctrl.SetupSignalHandler()); err != nil {
		log.Fatal(err)
	}
}
