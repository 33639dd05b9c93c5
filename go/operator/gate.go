package operator

import (
	"context"
	"sync"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// gate is the lock that client-go sees. It only decides when the manager starts its controllers: client-go sets no
// timeout for the first Get, which returns when the election is won. Renewal, stop and release happen elsewhere.
type gate struct {
	name string
	// Blocks, and reports whether the work may begin.
	open func() bool

	once   sync.Once
	isOpen bool
}

const self = "self"

func (g *gate) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	g.once.Do(func() { g.isOpen = g.open() })
	// An error would be logged as one, at each ordinary stop of a standby.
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
