//go:build linux

package quorate_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	quorate "quorate.dev/go"
	"quorate.dev/go/internal/testbed"
)

var (
	voters *testbed.Voters
	// For tests that inject no faults into their agent.
	sharedAgent *testbed.Agent
	names       atomic.Int64
)

func TestMain(m *testing.M) {
	if name := os.Getenv("HOLD"); name != "" {
		runHolder(name)
	}
	if os.Getenv("SHOW_CLOCK") != "" {
		fmt.Print(quorate.Now())
		return
	}
	testbed.Main(m, func(t testbed.T) {
		voters = testbed.StartVoters(t)
		sharedAgent = voters.StartAgent(t, "shared")
		testbed.Check(t, os.Setenv("QUORATE_SOCKET", sharedAgent.Socket))
	})
}

// runHolder is the main function of a child process that holds a lease and ignores its context.
func runHolder(name string) {
	client, err := quorate.New(quorate.Config{})
	if err != nil {
		log.Fatal(err)
	}
	lease, err := client.Campaign(context.Background(), name, quorate.ExitAtEnd())
	if err != nil {
		log.Fatal(err)
	}
	if os.Getenv("RELEASE") != "" {
		lease.Release()
	}
	fmt.Println("elected")
	time.Sleep(time.Hour)
}

// setUp marks the test as parallel. It returns a context with the test timeout, and a unique lock name.
func setUp(t *testing.T) (context.Context, string) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), testbed.WaitTimeout)
	t.Cleanup(cancel)
	return ctx, fmt.Sprint("name-", names.Add(1))
}

func connect(t *testing.T, config quorate.Config) *quorate.Client {
	config.Logger = slog.New(slog.DiscardHandler)
	client, err := quorate.New(config)
	testbed.Check(t, err)
	return client
}

func clientOf(t *testing.T, agent *testbed.Agent) *quorate.Client {
	return connect(t, quorate.Config{Socket: agent.Socket})
}

// mustAcquire returns a function that checks the result of Lock, TryLock or Campaign, and releases the lease on
// cleanup.
func mustAcquire(t *testing.T) func(*quorate.Lease, error) *quorate.Lease {
	return func(lease *quorate.Lease, err error) *quorate.Lease {
		t.Helper()
		testbed.Check(t, err)
		t.Cleanup(func() { go lease.Release() })
		return lease
	}
}

func waitForClose(t *testing.T, what string, channel <-chan struct{}) {
	t.Helper()
	testbed.Eventually(t, what, func() bool { return isClosed(channel) })
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
