package protocol

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"convoy/digest"
)

// flipBit flips a bit, as a machine with bad memory does. Each n takes another one, so
// that no two errors of a step cancel out.
func flipBit(data []float32, sums *digest.Sums, n int) {
	if len(data) == 0 {
		sums.Loss = math.Float64frombits(math.Float64bits(sums.Loss) ^ 1<<(30+n%20))
		return
	}
	at := n * 1009 % len(data)
	data[at] = math.Float32frombits(math.Float32bits(data[at]) ^ 1<<20)
}

// audited is a scenario of four workers in which every block is computed twice. The first
// worker sometimes computes wrongly, the second one is slow.
var audited = scenario{workers: 4, audit: 1, script: func(sim *simulation) { sim.workers[0].errorRate, sim.workers[1].slow = 0.2, 6 }}

// TestSimulatedAudits: if every block is computed twice, a worker that computes wrongly
// changes nothing, whatever else goes wrong, and no other worker is blamed.
func TestSimulatedAudits(t *testing.T) {
	of := seedsOf((*simSeeds+4)/5, 2, 61)
	if *simSeed != 0 {
		of = seeds{*simSeed, 1}
	}
	caught := 0
	for seed := of.first; seed < of.first+of.count; seed++ {
		blamed := map[string]bool{}
		failure := newSimulation(seed, audited, func(format string, args ...any) {
			line := fmt.Sprintf(format, args...)
			if *simSeed != 0 {
				t.Log(line)
			}
			if before, _, found := strings.Cut(line, " is quarantined: "); found {
				blamed[before[strings.LastIndexByte(before, ' ')+1:]] = true
			}
		}).run()
		if failure != "" {
			t.Errorf("seed %d: %s\nreplay it with: go test ./ps/protocol -run TestSimulatedAudits -v -sim.seed %d", seed, failure, seed)
		}
		if blamed["w1"] {
			caught++
			delete(blamed, "w1")
		}
		if len(blamed) > 0 {
			t.Errorf("seed %d: %v are quarantined, only w1 computes wrongly", seed, blamed)
		}
	}
	if caught == 0 {
		t.Error("w1 is never caught")
	}
}
