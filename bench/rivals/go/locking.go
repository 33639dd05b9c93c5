package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"
)

// Locks on free names, measured as bench/rivals/src/locking.rs measures and explains it.
const severalNames = 16

var limit = samples(15*time.Second, 5*time.Second)

// One turn: each task takes at least Locks locks, and begins further ones until ForMs have passed.
type order struct {
	Names string `json:"names"`
	Tasks int    `json:"tasks"`
	Locks int    `json:"locks"`
	ForMs int64  `json:"for_ms"`
}

// What the tasks of one turn have done.
type outcome struct {
	take, release []time.Duration
	failed        int
}

// Prints a figure for each order, until the input ends.
func serveLocks(who, lacks string, lock locker) {
	first := 0
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var asked order
		check(json.Unmarshal(lines.Bytes(), &asked))
		used, began := readProcessorTime(), time.Now()
		done := run(lock, asked, first)
		took := time.Since(began)
		line := newFigure(who, used, len(done.take))
		first += asked.Locks
		line["per_second"] = float64(len(done.take)) / took.Seconds()
		line["names"], line["at_once"], line["failed"], line["lacks"] = asked.Names, asked.Tasks, done.failed, lacks
		line["take_p50_ms"], line["take_p99_ms"] = quantile(done.take, 0.5), quantile(done.take, 0.99)
		line["release_p50_ms"], line["release_p99_ms"] = quantile(done.release, 0.5), quantile(done.release, 0.99)
		line.print("locks")
	}
}

// The rotation of several names goes on at `first`. A task ends at its first error.
func run(lock locker, asked order, first int) outcome {
	// Not a deadline, which the client would send to the servers.
	ctx, giveUp := context.WithCancel(context.Background())
	defer time.AfterFunc(limit, giveUp).Stop()
	var done outcome
	var guard sync.Mutex
	var tasks sync.WaitGroup
	began, process := time.Now(), os.Getpid()
	for task := range asked.Tasks {
		tasks.Go(func() {
			for number := 0; number < asked.Locks || time.Since(began).Milliseconds() < asked.ForMs; number++ {
				var name string
				switch asked.Names {
				case "one":
					name = fmt.Sprintf("lock-%d-%d", process, task)
				case "several":
					name = fmt.Sprintf("lock-%d-%d-%d", process, task, (first+number)%severalNames)
				default:
					name = fmt.Sprintf("lock-%d-%d-%d-%d", process, began.UnixNano(), task, number)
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
