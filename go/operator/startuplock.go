package operator

import (
	"context"
	"sync"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// startupLock is the resource lock passed to client-go. It only decides when the manager starts its controllers: the
// first Get, for which client-go sets no timeout, blocks until the election is won. Renewal, stop and release happen
// elsewhere.
type startupLock struct {
	name string
	// Blocks until the campaign ends, and reports whether the work may start.
	campaign func() bool

	once      sync.Once
	isElected bool
}

const self = "self"

func (g *startupLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	g.once.Do(func() { g.isElected = g.campaign() })
	// Report another holder instead of an error, which client-go would log whenever a standby shuts down.
	holder := "another"
	if g.isElected {
		holder = self
	}
	record := &resourcelock.LeaderElectionRecord{HolderIdentity: holder, LeaseDurationSeconds: int(never.Seconds())}
	return record, []byte(holder), nil
}

func (g *startupLock) Create(context.Context, resourcelock.LeaderElectionRecord) error { return nil }
func (g *startupLock) Update(context.Context, resourcelock.LeaderElectionRecord) error { return nil }
func (g *startupLock) RecordEvent(string)                                              {}
func (g *startupLock) Identity() string                                                { return self }
func (g *startupLock) Describe() string                                                { return "quorate/" + g.name }
