//go:build linux

package trials

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"quorate.dev/go/internal/testbed"
)

var trialCount atomic.Int64

// trial is an election, and a namespace of the same name with one counter.
type trial struct {
	*testing.T
	name     string
	replicas []*replica
}

// replica simulates a pod: the operator and its agent.
type replica struct {
	*testbed.Process
	// Nil if the replica only uses a Kubernetes Lease.
	agent         *testbed.Agent
	isLeaseCut    atomic.Bool
	interruptedAt time.Time
}

func newTrial(t *testing.T) *trial {
	t.Parallel()
	name := fmt.Sprint("trial-", trialCount.Add(1))
	_, err := cluster.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{Name: name}, metav1.CreateOptions{})
	testbed.Check(t, err)
	object := metav1.ObjectMeta{Name: "jobs", Labels: map[string]string{"example.quorate.dev/counter": "yes"}}
	_, err = cluster.CoreV1().ConfigMaps(name).Create(t.Context(), &corev1.ConfigMap{ObjectMeta: object}, metav1.CreateOptions{})
	testbed.Check(t, err)
	return &trial{T: t, name: name}
}

// start adds a replica that does one job after the other.
func (t *trial) start(electBy string, flags ...string) *replica {
	r := new(replica)
	env := []string{"KUBECONFIG=" + proxy(t.T, &r.isLeaseCut), "GORACE=atexit_sleep_ms=0"}
	if electBy != "lease" {
		r.agent = voters.StartAgent(t, fmt.Sprint(t.name, "-", len(t.replicas)))
		env = append(env, "QUORATE_SOCKET="+r.agent.Socket)
	}
	command := []string{counter, "--namespace", t.name, "--election", t.name, "--elect-by", electBy, "--every", "1ms"}
	r.Process = testbed.Start(t, env, append(command, flags...)...)
	t.replicas = append(t.replicas, r)
	return r
}

// startPair starts a working leader, and a standby that has started its watch.
func (t *trial) startPair(leaderBy, standbyBy string, leaderFlags ...string) (leader, standby *replica) {
	leader = t.start(leaderBy, leaderFlags...)
	leader.WaitForOutput(t, "job began")
	standby = t.start(standbyBy)
	standby.WaitForOutput(t, "Starting EventSource")
	standby.WaitForOutput(t, "Attempting to acquire")
	if leaderBy != "lease" && standbyBy != "lease" {
		standby.agent.WaitForCampaign(t)
	}
	if len(standby.jobs()) > 0 {
		t.Fatal("the standby works")
	}
	return leader, standby
}

func (r *replica) waitForNextJob(t *trial) {
	count := len(r.jobs())
	testbed.Eventually(t, "the next job", func() bool { return len(r.jobs()) > count })
}

// interrupt sends a signal that freezes or kills the process, and records the time.
func (r *replica) interrupt(signal syscall.Signal) {
	r.Signal(signal)
	r.interruptedAt = time.Now()
}

type logLine struct {
	Time time.Time
	Msg  string
	Term uint64
}

type job struct {
	began, ended time.Time
	term         uint64
}

// jobs parses the jobs from the log. An unfinished job counts as running for as long as its process could run.
func (r *replica) jobs() []job {
	limit, hasExited := r.Exited()
	if !r.interruptedAt.IsZero() {
		limit = r.interruptedAt
	} else if !hasExited {
		limit = time.Now().Add(time.Hour)
	}
	var jobs []job
	for _, line := range testbed.Records[logLine](r.Process) {
		switch line.Msg {
		case "job began":
			jobs = append(jobs, job{began: line.Time, ended: limit, term: line.Term})
		case "job ended":
			jobs[len(jobs)-1].ended = line.Time
		}
	}
	return jobs
}

// gap returns the time from the leader's last work to its successor's first job. It is negative if they overlapped.
func (t *trial) gap(leader, next *replica) time.Duration {
	next.WaitForOutput(t, "job ended")
	leader.Signal(syscall.SIGCONT)
	leader.Wait(t)
	last := leader.jobs()[len(leader.jobs())-1]
	// A job that started just as the signal was sent appears to end before it began.
	return next.jobs()[0].began.Sub(slices.MaxFunc([]time.Time{last.began, last.ended}, time.Time.Compare))
}

// expectHandover checks that the next replica takes over without overlap, and writes a larger term into the object.
func (t *trial) expectHandover(leader, next *replica) {
	if gap := t.gap(leader, next); gap <= 0 {
		t.Errorf("both have worked for %v", -gap)
	}
	if next.agent != nil {
		before, after := leader.jobs()[0].term, next.jobs()[0].term
		object, err := cluster.CoreV1().ConfigMaps(t.name).Get(t.Context(), "jobs", metav1.GetOptions{})
		testbed.Check(t, err)
		if stored := object.Annotations["example.quorate.dev/term"]; after <= before || stored != fmt.Sprint(after) {
			t.Errorf("term %d follows %d, and the object has %s", after, before, stored)
		}
	}
	// On a busy machine, the successor may start too slowly for an early release to show as an overlap.
	if _, later, _ := strings.Cut(leader.Output(), `"msg":"released"`); strings.Contains(later, `"msg":"job `) {
		t.Error("the leader has worked after its release")
	}
	for _, r := range t.replicas {
		if _, report, found := strings.Cut(r.Output(), "DATA RACE"); found {
			t.Errorf("data race: %s", report)
		}
	}
}

// fault is something that happens to a leader.
type fault struct {
	name   string
	inject func(t *trial, leader, standby *replica)
	// Whether the fault also applies to election by a Kubernetes Lease.
	appliesToKubeLease bool
	// The leader's expected exit status, or "" if it cannot shut down gracefully.
	exit string
}

var faults = []fault{
	{"SIGTERM", func(_ *trial, r, _ *replica) { r.Signal(syscall.SIGTERM) }, true, "exit status 0"},
	{"SIGSTOP", func(_ *trial, r, _ *replica) { r.interrupt(syscall.SIGSTOP) }, true, ""},
	{"SIGKILL", func(_ *trial, r, _ *replica) { r.interrupt(syscall.SIGKILL) }, true, ""},
	{"cut off", cutOff, true, "exit status 1"},
	{"agent hangs", func(_ *trial, r, _ *replica) { r.agent.Signal(syscall.SIGSTOP) }, false, "exit status 1"},
	{"resign", func(t *trial, r, _ *replica) {
		voters.Quorate(t, "resign", "--address", r.agent.Address).WaitForSuccess(t)
	}, false, "exit status 1"},
	{"pause", pause, false, "exit status 1"},
	{"switchover", func(t *trial, _, standby *replica) {
		// The switchover is rejected until the standby has shown that it can lead.
		testbed.Eventually(t, "a switchover", func() bool {
			end := voters.Quorate(t, "switchover", "--election", t.name, "--to", standby.agent.Identity).Wait(t)
			return end != "exit status 1"
		})
	}, false, "exit status 1"},
}

// cutOff disconnects the replica from the voters or, if it has no agent, from the API server's Leases.
func cutOff(_ *trial, r, _ *replica) {
	if r.agent != nil {
		r.agent.Network.Cut()
	} else {
		r.isLeaseCut.Store(true)
	}
}

func pause(t *trial, leader, standby *replica) {
	voters.Quorate(t, "pause", "--election", t.name, "--for", "1h").WaitForSuccess(t)
	leader.Wait(t)
	time.Sleep(time.Second)
	if len(standby.jobs()) > 0 {
		t.Error("the standby works during the pause")
	}
	voters.Quorate(t, "resume", "--election", t.name).WaitForSuccess(t)
}
