package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/text"
)

// A fleet is the machines of one seeded cluster. Its last worker joins the running job.
type fleet struct {
	coordinators int
	workers      []unequalWorker
}

type unequalWorker struct {
	example time.Duration // of its computation
	link    local.Link
	deaf    bool // it runs with --peer-listen off
}

const (
	slowLink, fastLink local.Bandwidth = 10e6, 100e6
	// idealStep is the computation's time if the first workers share a batch in proportion to their speeds.
	idealStep = 400 * time.Millisecond
)

// drawFleet draws 3 to 8 workers. Their speeds span a factor of ten, and so do their links. About a
// quarter of the links differ in their directions, and a quarter of the workers accept no connections.
func drawFleet(seed int) fleet {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	f := fleet{coordinators: 1, workers: make([]unequalWorker, 3+random.IntN(6))}
	if random.IntN(4) == 0 {
		f.coordinators = 3
	}
	speeds, links := tenfold(random, len(f.workers)), tenfold(random, len(f.workers))
	if random.IntN(3) == 0 { // the hardest case: a slow link joins fast ones
		for i := range links {
			links[i] = 10 - 4*random.Float64()
		}
		links[0], links[len(links)-1] = 10, 1
	}
	rate := func(factor float64) local.Bandwidth { return local.Bandwidth(math.Round(10*factor)) * slowLink / 10 }
	together := 0.0
	for _, speed := range speeds[:len(speeds)-1] {
		together += speed
	}
	for i := range f.workers {
		w := &f.workers[i]
		w.example = time.Duration(float64(idealStep) / unequalBatch * together / speeds[i]).Round(100 * time.Microsecond)
		w.link = local.Link{Up: rate(links[i]), Down: rate(links[i])}
		switch other := rate(math.Pow(10, random.Float64())); random.IntN(8) {
		case 0:
			w.link.Up = other
		case 1:
			w.link.Down = other
		}
		ports := random.IntN(8)
		w.link.Firewall, w.deaf = ports == 0, ports == 1
	}
	return f
}

// tenfold returns 1, 10 and n−2 factors between them, in random order.
func tenfold(random *rand.Rand, n int) []float64 {
	factors := []float64{1, 10}
	for len(factors) < n {
		factors = append(factors, math.Pow(10, random.Float64()))
	}
	random.Shuffle(n, func(i, j int) { factors[i], factors[j] = factors[j], factors[i] })
	return factors
}

// worker returns the machine of a process of package local, or false for a coordinator.
func (f fleet) worker(name string) (unequalWorker, bool) {
	number, err := strconv.Atoi(strings.TrimPrefix(name, "w"))
	if err != nil {
		return unequalWorker{}, false
	}
	return f.workers[number-1], true
}

func (f fleet) linkOf(name string) local.Link {
	if w, is := f.worker(name); is {
		return w.link
	}
	return local.Link{Up: fastLink, Down: fastLink}
}

func (f fleet) environment(name string) (variables []string) {
	w, is := f.worker(name)
	if is {
		variables = append(variables, failpoint.Variable+"="+failpoint.Speed{Forward: w.example / 3, Training: w.example}.Value())
	}
	if w.deaf {
		variables = append(variables, "CONVOY_PEER_LISTEN=off")
	}
	return variables
}

// String gives each worker's milliseconds for an example, and its Mbit/s up and down.
func (f fleet) String() string {
	var all []string
	for i, w := range f.workers {
		all = append(all, fmt.Sprintf("%sw%d %v %d", text.If(i == len(f.workers)-1, "+"), i+1, w.example, w.link.Up/1e6)+
			text.If(w.link.Down != w.link.Up, fmt.Sprintf("/%d", w.link.Down/1e6))+text.If(w.link.Firewall, " firewall")+text.If(w.deaf, " off"))
	}
	return strings.Join(all, ", ")
}

// parseSeeds reads numbers and ranges with commas between them.
func parseSeeds(list string) (seeds []int, err error) {
	const mostSeeds = 10000
	for part := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, err := strconv.Atoi(from)
		last, failed := strconv.Atoi(to)
		if err != nil || failed != nil || last < first || last-first >= mostSeeds {
			return nil, fmt.Errorf("--seeds %s: want numbers or ranges of up to %d, such as 7 or 1-4,9", list, mostSeeds)
		}
		for i := range last - first + 1 {
			seeds = append(seeds, first+i)
		}
	}
	return seeds, nil
}
