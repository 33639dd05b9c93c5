//go:build linux && bench

package trials

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"quorate.dev/go/internal/testbed"
)

var (
	figures = flag.String("figures", "", "the file for the lines of bench/rivals/src/figure.rs")
	rounds  = flag.Int("rounds", 10, "trials of each fault")
)

// TestBench measures the gap after each fault, with Quorate and with a Kubernetes Lease, both with default timing.
func TestBench(t *testing.T) {
	var mutex sync.Mutex
	gaps := map[string][]time.Duration{}
	try := func(t *testing.T, fault fault, electBy string) {
		t.Run(fault.name+" "+electBy, func(test *testing.T) {
			t := newTrial(test)
			leader, standby := t.startPair(electBy, electBy)
			// Inject the fault at a random point between renewals, and between the standby's polls.
			time.Sleep(time.Second + rand.N(4*time.Second))
			fault.inject(t, leader, standby)
			gap := t.gap(leader, standby)
			if gap <= 0 && electBy == "quorate" {
				t.Errorf("both have worked for %v", -gap)
			}
			mutex.Lock()
			defer mutex.Unlock()
			gaps[fault.name+electBy] = append(gaps[fault.name+electBy], gap)
		})
	}
	t.Run("together", func(t *testing.T) {
		for range *rounds {
			eachCase(func(fault fault, electBy string) {
				if fault.name != "SIGTERM" {
					try(t, fault, electBy)
				}
			})
		}
	})
	// Milliseconds count here, so no other process may be starting.
	for range *rounds {
		eachCase(func(fault fault, electBy string) {
			if fault.name == "SIGTERM" {
				t.Run("alone", func(t *testing.T) { try(t, fault, electBy) })
			}
		})
	}
	if !t.Failed() {
		report(t, gaps)
	}
}

func eachCase(do func(fault fault, electBy string)) {
	for _, fault := range faults {
		do(fault, "quorate")
		if fault.appliesToKubeLease {
			do(fault, "lease")
		}
	}
}

func report(t *testing.T, gaps map[string][]time.Duration) {
	file, err := os.Create(*figures)
	testbed.Check(t, err)
	defer file.Close()
	write := func(kind string, value any) {
		testbed.Check(t, json.NewEncoder(file).Encode(map[string]any{kind: value}))
	}
	median := func(all []time.Duration) float64 {
		return slices.Sorted(slices.Values(all))[(len(all)-1)/2].Seconds() * 1000
	}
	eachCase(func(fault fault, electBy string) {
		all := slices.Sorted(slices.Values(gaps[fault.name+electBy]))
		overlaps, _ := slices.BinarySearch(all, 1)
		write("note", fmt.Sprintf("controllers, %s, %s: both worked in %d of %d; between the two leaders' work %.0f ms (%d to %d)",
			electBy, fault.name, overlaps, len(all), median(all), all[0].Milliseconds(), all[len(all)-1].Milliseconds()))
	})
	write("quantity", map[string]any{
		"what": "clean handover of controllers, to a Lease's", "unit": "times",
		"measured": median(gaps["SIGTERMquorate"]) / median(gaps["SIGTERMlease"]),
	})
}
