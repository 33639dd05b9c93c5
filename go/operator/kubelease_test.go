package operator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// slowLock responds late to the first write, and fails from then on. A real API server cannot run on a test's clock.
type slowLock struct {
	resourcelock.LeaseLock
	isWritten bool
}

func (*slowLock) Identity() string   { return "new" }
func (*slowLock) RecordEvent(string) {}

func (*slowLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	return &resourcelock.LeaderElectionRecord{}, nil, nil
}

func (l *slowLock) Update(context.Context, resourcelock.LeaderElectionRecord) error {
	if l.isWritten {
		return errors.New("cut off")
	}
	l.isWritten = true
	time.Sleep(5 * time.Second)
	return nil
}

func TestKubeLeaseDeadlinesCountFromSendTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kubeLease, err := newKubeLease(nil, nil, manager.Options{LeaderElectionResourceLockInterface: &slowLock{}})
		if err != nil {
			t.Fatal(err)
		}
		var stopped time.Duration
		written := time.Now()
		kubeLease.acquire(t.Context(), func(error) { stopped = time.Since(written) })
		<-kubeLease.expires()
		if ended := time.Since(written); stopped != 10*time.Second || ended >= 15*time.Second {
			t.Errorf("stopped after %s, ended after %s", stopped, ended)
		}
		_ = kubeLease.release()
	})
}
