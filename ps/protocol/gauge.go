package protocol

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/ps/wire"
)

// A train has first a quarter of a message, and then four times as much, until it takes long enough.
// Each train empties the burst that a shaped link allows, so the next one shows the lasting rate.
const (
	usualTrain = 16                     // messages: 1 MB
	tooQuick   = 4 * time.Millisecond   // for usualTrain: below it, the time is that of the processes
	longEnough = 40 * time.Millisecond  // for a quarter of usualTrain
	longTrain  = 200 * time.Millisecond // for any train
	agreeing   = 1.3                    // the most by which the times of two trains may differ
	pings      = 2
	echoEvery  = 100 * time.Millisecond
)

// gauge measures the bandwidth between the leader and one worker. It times round trips over the bus:
// empty ones, then trains with empty answers, then empty messages that trains answer.
type gauge struct {
	out    *wire.Outbox
	worker string
	quiet  bool // the step waits, so that no gradient shares the links
	size   int  // floats of a message
	most   int  // floats of the longest train

	begun, sentAt, echoedAt time.Duration
	train                   uint64 // the number of the train that is under way; its echoes have the next one
	pinged                  int
	roundTrip               time.Duration
	floats                  int             // of the train
	times                   []time.Duration // of trains with that many
	found                   bandwidth
}

// send begins the next round trip.
func (g *gauge) send() {
	g.train += 2
	g.sentAt, g.echoedAt = g.out.Now, g.out.Now
	there, back := 0, 0
	switch {
	case g.pinged < pings:
	case g.found.down == 0:
		there = g.floats
	default:
		back = g.floats
	}
	g.ask(g.train, there, back)
}

func (g *gauge) ask(train uint64, there, back int) {
	g.out.SendTrain(bus.WorkerIn(g.out.Cluster, g.worker), there, g.size, &api.Gauge{Train: train, Floats: uint32(back), MessageFloats: uint32(g.size)})
}

// tick sends an empty echo behind a train that takes long. If that returns first, the train was lost.
func (g *gauge) tick() {
	if g.out.Now-g.echoedAt >= echoEvery {
		g.echoedAt = g.out.Now
		g.ask(g.train+1, 0, 0)
	}
}

// answered takes the end of the worker's answer, and reports whether both directions are measured.
func (g *gauge) answered(a *api.Gauge) (done bool) {
	took := g.out.Now - g.sentAt
	switch {
	case a.Train != g.train && a.Train != g.train+1:
		return false
	case a.Train != g.train:
	case g.pinged < pings:
		if g.pinged++; g.pinged == 1 || took < g.roundTrip {
			g.roundTrip = took
		}
		g.floats = max(1, g.size/4)
	default:
		g.timed(max(took-g.roundTrip, g.quickest(), 1))
	}
	if g.found.up == 0 {
		g.send()
	}
	return g.found.up > 0
}

// quickest is the shortest time of the train that is believed.
func (g *gauge) quickest() time.Duration {
	return tooQuick * time.Duration(g.floats) / time.Duration(usualTrain*g.size)
}

// timed takes the time of a train. The rate is that of the second of two trains that agree, or the
// median of three.
func (g *gauge) timed(took time.Duration) {
	if !g.enough(took) {
		g.floats, g.times = min(4*g.floats, g.most), nil
		return
	}
	g.times = append(g.times, took)
	slices.Sort(g.times)
	if len(g.times) < 2 || len(g.times) == 2 && g.times[1].Seconds() > agreeing*g.times[0].Seconds() {
		return
	}
	if len(g.times) > 2 {
		took = g.times[1]
	}
	rate := float64(4*g.floats) / took.Seconds()
	if g.found.down == 0 {
		g.found.down = rate
	} else {
		g.found.up = rate
	}
	g.floats, g.times = max(1, g.size/4), nil
}

// enough reports whether a train is long enough to show the rate. On a long way TCP needs some round
// trips to reach it.
func (g *gauge) enough(took time.Duration) bool {
	usual := usualTrain * g.size
	if g.quiet && took > g.quickest() { // it decides, and a burst is a large part of usualTrain
		usual *= 4
	}
	long := g.floats >= usual || took >= longEnough && g.floats >= usualTrain/4*g.size
	return took >= longTrain || g.floats >= g.most || long && took >= 4*g.roundTrip
}
