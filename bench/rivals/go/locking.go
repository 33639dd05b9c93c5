package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// Locks on free names, measured as bench/rivals/src/locking.rs measures and explains it.
var (
	fewTasks  = []int{1, 8, 64}
	manyTasks = []int{640, 6400, 64000}
	beginFor  = samples(2*time.Second, 200*time.Millisecond)
	limit     = samples(15*time.Second, 2*time.Second)
)

const (
	warmUp      = 200 * time.Millisecond
	warmUpTasks = 8
)

// Which names a task locks.
type names string

const (
	reusedNames names = "reused"
	newNames    names = "new"
)

// What the tasks of one run have done.
type outcome struct {
	take, release []time.Duration
	failed        int
}

func measureLocks(who, lacks string, lock locker, tasks []int) {
	measure := func(kind names, atOnce int) {
		began, used := time.Now(), readProcessorTime()
		done := run(lock, kind, atOnce, beginFor)
		line := newFigure(who, used, len(done.take))
		line["per_second"] = float64(len(done.take)) / time.Since(began).Seconds()
		line["names"], line["at_once"], line["failed"], line["lacks"] = kind, atOnce, done.failed, lacks
		line["take_p50_ms"], line["take_p99_ms"] = quantile(done.take, 0.5), quantile(done.take, 0.99)
		line["release_p50_ms"], line["release_p99_ms"] = quantile(done.release, 0.5), quantile(done.release, 0.99)
		line.print("locks")
	}
	run(lock, newNames, warmUpTasks, warmUp)
	for _, atOnce := range tasks {
		if slices.Contains(fewTasks, atOnce) {
			// The first use of each name is not counted.
			run(lock, reusedNames, atOnce, 0)
			measure(reusedNames, atOnce)
		}
	}
	for _, atOnce := range tasks {
		measure(newNames, atOnce)
	}
}

// A task ends at its first error.
func run(lock locker, kind names, atOnce int, beginFor time.Duration) outcome {
	// Not a deadline, which the client would send to the servers.
	ctx, giveUp := context.WithCancel(context.Background())
	defer time.AfterFunc(limit, giveUp).Stop()
	var done outcome
	var guard sync.Mutex
	var tasks sync.WaitGroup
	began := time.Now()
	for task := range atOnce {
		tasks.Go(func() {
			name := fmt.Sprintf("lock-%d-%d", os.Getpid(), task)
			for number := 0; number == 0 || time.Since(began) < beginFor; number++ {
				if kind == newNames {
					name = fmt.Sprintf("lock-%d-%d-%d", began.UnixNano(), task, number)
				}
				take, release, err := takeAndRelease(ctx, lock, name)
				guard.Lock()
				if err == nil {
					done.take, done.release = append(done.take, take), append(done.release, release)
				} else if ctx.Err() == nil {
					done.failed++
				}
				guard.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	go func() { tasks.Wait(); giveUp() }()
	<-ctx.Done()
	guard.Lock()
	defer guard.Unlock()
	return done
}

// Returns how long each of the two took.
func takeAndRelease(ctx context.Context, lock locker, name string) (time.Duration, time.Duration, error) {
	began := time.Now()
	release, err := lock(ctx, name)
	taken := time.Now()
	if err == nil {
		err = release()
	}
	return taken.Sub(began), time.Since(taken), err
}
