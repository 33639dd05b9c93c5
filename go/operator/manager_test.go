package operator_test

import (
	"log"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	ctrl "sigs.k8s.io/controller-runtime"

	quorate "quorate.dev/go"
	"quorate.dev/go/operator"
)

func TestInvalidOptionsSuggestRemedy(t *testing.T) {
	t.Setenv("QUORATE_SOCKET", "")
	for substring, options := range map[string]ctrl.Options{
		"set LeaderElectionID": {},
		"set QUORATE_SOCKET":   {LeaderElectionID: "ledger"},
		"AlsoHoldLease":        {LeaderElectionID: "ledger", LeaderElectionResourceLockInterface: &resourcelock.LeaseLock{}},
	} {
		if _, err := operator.NewManager(&rest.Config{}, options); err == nil || !strings.Contains(err.Error(), substring) {
			t.Errorf("no %q in: %v", substring, err)
		}
	}
}

func TestNoAgentModeRequiresOptInOutsidePod(t *testing.T) {
	for _, c := range []struct{ noAgent, pod, socket, substring string }{
		{"", "", "", "QUORATE_NO_AGENT=true"},
		{"false", "", "", "no agent is configured"},
		{"", "10.96.0.1", "", "inject --agent"},
		{"true", "10.96.0.1", "", "not allowed in a pod"},
		{"true", "10.96.0.1", "agent.sock", "not allowed in a pod"},
		{"true", "", "agent.sock", "unset one"},
		{"perhaps", "", "agent.sock", "true or false"},
		{"0", "10.96.0.1", "agent.sock", ""},
		{"1", "", "", ""},
		{" \"True\"\r\n", "", "", ""},
	} {
		t.Setenv("QUORATE_NO_AGENT", c.noAgent)
		t.Setenv("KUBERNETES_SERVICE_HOST", c.pod)
		t.Setenv("QUORATE_SOCKET", c.socket)
		_, err := operator.NewManager(&rest.Config{}, ctrl.Options{LeaderElectionID: "ledger"})
		if (err == nil) != (c.substring == "") || err != nil && !strings.Contains(err.Error(), c.substring) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestNoAgentModeRejectsConfiguredAgent(t *testing.T) {
	t.Setenv("QUORATE_NO_AGENT", "true")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("QUORATE_SOCKET", "")
	for _, agent := range []quorate.Config{{Socket: "agent.sock"}, {Address: "127.0.0.1:1"}} {
		_, err := operator.NewManager(&rest.Config{}, ctrl.Options{LeaderElectionID: "ledger"}, operator.Agent(agent))
		if err == nil || !strings.Contains(err.Error(), "the program configures an agent") {
			t.Errorf("%+v: %v", agent, err)
		}
	}
}

// See go/examples/counter for a complete operator.
func ExampleNewManager() {
	mgr, err := operator.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{LeaderElectionID: "ledger"})
	if err != nil {
		log.Fatal(err)
	}
	// Add controllers and webhooks as usual. Reconcile calls quorate.Term(ctx).
	if err := mgr.Start(ctrl.SetupSignalHandler()); err != nil {
		log.Fatal(err)
	}
}
