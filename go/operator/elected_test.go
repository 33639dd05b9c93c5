//go:build linux

package operator_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/webhook"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
	"quorate.dev/go/operator"
)

var (
	voters *testbed.Voters
	names  atomic.Int64
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	testbed.Main(m, func(t testbed.T) { voters = testbed.StartVoters(t) })
}

// managerFixture is a manager with an agent of its own. It has no controllers, and so needs no API server.
type managerFixture struct {
	manager.Manager
	t      *testing.T
	name   string
	agent  *testbed.Agent
	client *quorate.Client
	result chan error
}

func newManagerFixture(t *testing.T, options ctrl.Options) *managerFixture {
	s := &managerFixture{t: t, name: fmt.Sprint("manager-", names.Add(1)), result: make(chan error, 1)}
	s.agent = voters.StartAgent(t, s.name)
	options.LeaderElectionID, options.Metrics.BindAddress = s.name, "0"
	noServer := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(noServer.Close)
	var err error
	s.Manager, err = operator.NewManager(&rest.Config{Host: noServer.URL}, options, operator.Agent(quorate.Config{Socket: s.agent.Socket}))
	testbed.Check(t, err)
	s.client, err = quorate.New(quorate.Config{Socket: s.agent.Socket})
	testbed.Check(t, err)
	return s
}

func (s *managerFixture) start(runnables ...manager.Runnable) (stop func()) {
	for _, runnable := range runnables {
		testbed.Check(s.t, s.Add(runnable))
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { s.result <- s.Start(ctx) }()
	return cancel
}

func (s *managerFixture) expectCause(expected string) {
	s.t.Helper()
	if cause := voters.FirstCause(s.t, s.name); cause != expected {
		s.t.Errorf("the cause is %s, and not %s", cause, expected)
	}
}

func receive[V any](t *testing.T, channel <-chan V) V {
	t.Helper()
	select {
	case value := <-channel:
		return value
	case <-time.After(testbed.WaitTimeout):
		t.Fatal("timed out waiting for a value")
		panic("not reached")
	}
}

// blockingRunnable returns a runnable that sends its context to begun, ignores cancellation, and returns the error sent
// to end.
func blockingRunnable() (runnable manager.RunnableFunc, begun chan context.Context, end chan error) {
	begun, end = make(chan context.Context, 1), make(chan error, 1)
	return func(ctx context.Context) error { begun <- ctx; return <-end }, begun, end
}

type nonLeaderRunnable struct{ manager.RunnableFunc }

func (nonLeaderRunnable) NeedLeaderElection() bool { return false }

func TestResignCancelsLeaderRunnablesImmediately(t *testing.T) {
	t.Parallel()
	s := newManagerFixture(t, ctrl.Options{})
	leading, begun, end := blockingRunnable()
	other, _, endOther := blockingRunnable()
	s.start(leading, nonLeaderRunnable{other})
	ctx := receive(t, begun)
	if term, err := quorate.Term(ctx); err != nil || term == 0 {
		t.Error(term, err)
	}
	voters.Quorate(t, "resign", "--address", s.agent.Address)
	receive(t, ctx.Done())
	if _, err := quorate.Term(ctx); !errors.Is(err, quorate.ErrStopped) {
		t.Error(err)
	}
	end <- ctx.Err()
	endOther <- nil
	if err := receive(t, s.result); !errors.Is(err, quorate.ErrStopped) {
		t.Fatal(err)
	}
	s.expectCause("operator")
}

func TestFailedRunnableReleasesLease(t *testing.T) {
	t.Parallel()
	s := newManagerFixture(t, ctrl.Options{})
	leading, begun, end := blockingRunnable()
	s.start(leading)
	lease, failure := quorate.FromContext(receive(t, begun)), errors.New("broken")
	end <- failure
	if err := receive(t, s.result); !errors.Is(err, failure) || lease.Err() != quorate.ErrReleased {
		t.Fatal(err, lease.Err())
	}
	s.expectCause("error")
}

func TestErrorDuringShutdownIsRecordedAsShutdown(t *testing.T) {
	t.Parallel()
	s := newManagerFixture(t, ctrl.Options{})
	leading, begun, end := blockingRunnable()
	stop := s.start(leading)
	ctx := receive(t, begun)
	stop()
	receive(t, ctx.Done())
	end <- errors.New("the database is closed")
	receive(t, s.result)
	s.expectCause("shutdown")
}

func TestShutdownAfterFailedRunnableIsRecordedAsError(t *testing.T) {
	t.Parallel()
	s := newManagerFixture(t, ctrl.Options{})
	slow, begun, endSlow := blockingRunnable()
	failing, _, end := blockingRunnable()
	stop := s.start(slow, failing)
	ctx := receive(t, begun)
	end <- errors.New("broken")
	receive(t, ctx.Done())
	stop()
	endSlow <- nil
	receive(t, s.result)
	s.expectCause("error")
}

func TestLeaseStaysHeldAfterShutdownTimeout(t *testing.T) {
	t.Parallel()
	s := newManagerFixture(t, ctrl.Options{GracefulShutdownTimeout: new(100 * time.Millisecond)})
	stuck, begun, _ := blockingRunnable()
	failing, _, end := blockingRunnable()
	s.start(stuck, failing)
	lease := quorate.FromContext(receive(t, begun))
	// Otherwise ExitAtEnd would terminate the test binary.
	defer lease.Release()
	end <- errors.New("broken")
	if err := receive(t, s.result); err == nil || !strings.Contains(err.Error(), "did not stop") || lease.Err() != nil {
		t.Fatal(err, lease.Err())
	}
}

func TestStandbyServesWebhooksWithoutTerm(t *testing.T) {
	t.Parallel()
	// This server only provides a certificate, a client and a free port for the webhook server.
	tlsServer := httptest.NewTLSServer(nil)
	certificate := func(config *tls.Config) {
		config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &tlsServer.TLS.Certificates[0], nil }
	}
	s := newManagerFixture(t, ctrl.Options{WebhookServer: webhook.NewServer(webhook.Options{
		Host: "127.0.0.1", Port: tlsServer.Listener.Addr().(*net.TCPAddr).Port, TLSOpts: []func(*tls.Config){certificate},
	})})
	leader, err := s.client.Campaign(t.Context(), s.name)
	testbed.Check(t, err)
	defer leader.Release()
	s.GetWebhookServer().Register("/validate", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	leading, begun, _ := blockingRunnable()
	other, otherBegun, endOther := blockingRunnable()
	tlsServer.Close()
	stop := s.start(leading, nonLeaderRunnable{other})
	s.agent.WaitForCampaign(t)
	testbed.Eventually(t, "the webhook", func() bool {
		response, err := tlsServer.Client().Get(tlsServer.URL + "/validate")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	if _, err := quorate.Term(receive(t, otherBegun)); err != quorate.ErrNoLease {
		t.Error(err)
	}
	endOther <- nil
	stop()
	if err := receive(t, s.result); err != nil || len(begun) > 0 {
		t.Fatal(err, len(begun))
	}
}
