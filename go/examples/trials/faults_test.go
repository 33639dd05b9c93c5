//go:build linux

package trials

import (
	"strings"
	"syscall"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestReconcilesNeverOverlapAndTermsGrow(t *testing.T) {
	t.Parallel()
	for _, fault := range faults {
		t.Run(fault.name, func(test *testing.T) {
			t := newTrial(test)
			leader, standby := t.startPair("quorate", "quorate")
			leader.waitForNextJob(t)
			fault.inject(t, leader, standby)
			t.expectHandover(leader, standby)
			if end := leader.Wait(t); fault.exit != "" && end != fault.exit {
				t.Errorf("the leader has ended with %s", end)
			}
			if fault.name == "SIGTERM" && !strings.Contains(leader.Output(), `"msg":"released"`) {
				t.Error("the leader has left its lease to expire")
			}
		})
	}
}

func TestLeaseIsHeldUntilSlowReconcileReturns(test *testing.T) {
	t := newTrial(test)
	leader, standby := t.startPair("quorate", "quorate", "--job", "12s")
	// The job takes longer than the TTL.
	leader.waitForNextJob(t)
	leader.Signal(syscall.SIGTERM)
	t.expectHandover(leader, standby)
	leader.WaitForSuccess(t)
}

func TestHungReconcileTerminatesProcess(test *testing.T) {
	t := newTrial(test)
	leader, standby := t.startPair("quorate", "quorate", "--job", "1h")
	cutOff(t, leader, standby)
	t.expectHandover(leader, standby)
}

func TestStandbyExitsCleanlyWithoutKubernetesLease(test *testing.T) {
	t := newTrial(test)
	_, standby := t.startPair("quorate", "quorate")
	standby.Signal(syscall.SIGTERM)
	standby.WaitForSuccess(t)
	leases, err := cluster.CoordinationV1().Leases(t.name).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(leases.Items) > 0 {
		t.Fatal(leases, err)
	}
}

func TestMigrationFromKubernetesLeaseNeverOverlaps(t *testing.T) {
	t.Parallel()
	for _, step := range [][2]string{{"lease", "both"}, {"both", "lease"}, {"both", "quorate"}} {
		t.Run(step[0]+" to "+step[1], func(test *testing.T) {
			t := newTrial(test)
			leader, standby := t.startPair(step[0], step[1])
			if step[0] == "lease" {
				// The standby holds Quorate's lease, and must wait for the Kubernetes Lease.
				standby.WaitForOutput(t, `"msg":"elected"`)
				for range 4 {
					leader.waitForNextJob(t)
				}
			}
			leader.Signal(syscall.SIGTERM)
			t.expectHandover(leader, standby)
			leader.WaitForSuccess(t)
		})
	}
	t.Run("the loss of the Lease stops a holder of both", func(test *testing.T) {
		t := newTrial(test)
		leader, standby := t.startPair("both", "lease")
		leader.isLeaseCut.Store(true)
		t.expectHandover(leader, standby)
	})
}
