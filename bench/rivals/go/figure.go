package main

import (
	"encoding/json"
	"log"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The fields of one JSON line.
type figure map[string]any

// The processor time that this process and the servers have used.
type processorTime struct{ client, servers time.Duration }

// Has the fields that all figures have. The processor time since `used` is divided among `locks`.
func newFigure(who string, used processorTime, locks int) figure {
	// Not set on plain loopback.
	roundTripMs, _ := strconv.Atoi(os.Getenv("BENCH_ROUND_TRIP_MS"))
	now, count := readProcessorTime(), float64(max(locks, 1))
	return figure{
		"who": who, "round_trip_ms": roundTripMs,
		"client_cpu_ms":  milliseconds(now.client-used.client) / count,
		"servers_cpu_ms": milliseconds(now.servers-used.servers) / count,
	}
}

func (f figure) print(kind string) {
	check(json.NewEncoder(os.Stdout).Encode(map[string]figure{kind: f}))
}

func readProcessorTime() processorTime {
	used := processorTime{client: cpu(os.Getpid())}
	for pid := range strings.SplitSeq(os.Getenv("BENCH_PIDS"), ",") {
		used.servers += cpu(must(strconv.Atoi(pid)))
	}
	return used
}

// The user and system time of a process so far, from the clock that clock_getcpuclockid(3) names.
func cpu(pid int) time.Duration {
	var used unix.Timespec
	check(unix.ClockGettime(int32(^pid<<3|2), &used))
	return time.Duration(used.Nano())
}

// Returns `full`, or `quick` with BENCH_QUICK=1.
func samples(full, quick time.Duration) time.Duration {
	if value := os.Getenv("BENCH_QUICK"); value != "" && value != "0" {
		return quick
	}
	return full
}

// The nearest-rank quantile in milliseconds; 0 if there is no value.
func quantile(values []time.Duration, share float64) float64 {
	if len(values) == 0 {
		return 0
	}
	rank := int(math.Ceil(share * float64(len(values))))
	return milliseconds(slices.Sorted(slices.Values(values))[max(rank, 1)-1])
}

func milliseconds(duration time.Duration) float64 { return duration.Seconds() * 1000 }

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
