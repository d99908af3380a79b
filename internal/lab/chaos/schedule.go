package chaos

import (
	"fmt"
	"math/rand/v2"
)

// fault is one scheduled fault.
type fault struct {
	kind Kind
	nth  int    // of its kind, from 0
	step int    // inject it once this many steps are published
	roll uint64 // chooses its target
}

// schedule spreads the faults, times of each kind, over the job's steps. The job is
// divided evenly among them; the order, and the place in each part, are random.
func schedule(seed uint64, kinds []Kind, times, steps int) ([]fault, error) {
	r := rand.New(rand.NewPCG(seed, 0x6368616f73)) // "chaos"
	var faults []fault
	for nth := range times {
		for _, kind := range kinds {
			faults = append(faults, fault{kind: kind, nth: nth, roll: r.Uint64()})
		}
	}
	r.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	// The first step shows that the job runs. Steps must follow the last fault, since
	// only they can show damage.
	const first = 1
	part := (steps - first - stepsOfFault) / len(faults)
	if part < stepsOfFault {
		return nil, fmt.Errorf("a job of %d steps is too short for %d faults: give it at least %d, with more epochs or smaller batches, or ask for fewer kinds",
			steps, len(faults), first+stepsOfFault+stepsOfFault*len(faults))
	}
	for i := range faults {
		// Faults take steps to heal, so most of a part is left after its fault.
		faults[i].step = first + i*part + r.IntN(max(part/3, 1))
	}
	return faults, nil
}
