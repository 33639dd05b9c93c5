package main

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	clients   = 4
	work      = time.Millisecond
	waitLimit = 30 * time.Second
)

// One client's time with the lock.
type turn struct {
	client       int
	began, ended time.Time
}

// Clients take turns at one lock, measured as bench/quorate/src/waiters.rs measures it.
func measureWaiters(who string, connect func() locker) {
	var lockers [clients]locker
	for client := range lockers {
		lockers[client] = connect()
	}
	end, used := time.Now().Add(samples(3*time.Second, 500*time.Millisecond)), readProcessorTime()
	var ofEach [clients][]turn
	var running sync.WaitGroup
	for client, lock := range lockers {
		running.Go(func() { ofEach[client] = takeTurns(client, lock, end) })
	}
	running.Wait()
	turns := slices.Concat(ofEach[:]...)
	line := newFigure(who, used, len(turns))
	slices.SortFunc(turns, func(one, other turn) int { return one.began.Compare(other.began) })
	var gaps []time.Duration
	for next := 1; next < len(turns); next++ {
		if turns[next-1].client != turns[next].client {
			gaps = append(gaps, turns[next].began.Sub(turns[next-1].ended))
		}
	}
	squares := 0
	for _, ofOne := range ofEach {
		squares += len(ofOne) * len(ofOne)
	}
	line["turns"], line["fairness"] = len(turns), float64(len(turns)*len(turns))/float64(clients*squares)
	line["gap_p50_ms"], line["gap_p99_ms"] = quantile(gaps, 0.5), quantile(gaps, 0.99)
	line.print("waiters")
}

func takeTurns(client int, lock locker, end time.Time) (turns []turn) {
	ctx, cancel := context.WithDeadline(context.Background(), end.Add(waitLimit))
	defer cancel()
	for time.Now().Before(end) {
		release := must(lock(ctx, "bench-waiters"))
		began := time.Now()
		time.Sleep(work)
		turns = append(turns, turn{client, began, time.Now()})
		check(release())
	}
	return turns
}
