package operator

import (
	"context"
	"sync"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// startupLock is the resource lock passed to client-go. It only decides when the manager starts its controllers: the
// first Get, for which client-go sets no timeout, blocks until the election is won. Renewal, stop and release happen
// elsewhere.
type gate struct {
	name string
	// Blocks until the campaign ends, and reports whether the work may start.
	open func() bool

	once   sync.Once
	isOpen bool
}

const self = "self"

func (g *gate) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	g.once.Do(func() { g.isOpen = g.open() })
	// Report another holder instead of an error, which client-go would log whenever a standby shuts down.
	holder := "another"
	if g.isOpen {
		holder = self
	}
	record := &resourcelock.LeaderElectionRecord{HolderIdentity: holder, LeaseDurationSeconds: int(never.Seconds())}
	return record, []byte(holder), nil
}

func (g *gate) Create(context.Context, resourcelock.LeaderElectionRecord) error { return nil }
func (g *gate) Update(context.Context, resourcelock.LeaderElectionRecord) error { return nil }
func (g *gate) RecordEvent(string)                                              {}
func (g *gate) Identity() string                                                { return self }
func (g *gate) Describe() string                                                { return "quorate/" + g.name }
