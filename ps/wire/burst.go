package wire

import (
	"sync"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/rng"
)

// A burst is a row of messages that are sent without a pause. The times between their arrivals show
// the bandwidth of their path (packet-train dispersion; Dovrolis et al., 2004).
const (
	// BurstMessageFloats is the most floats in one message of a burst. Messages are small, because a
	// NATS server passes on only whole ones.
	BurstMessageFloats = 16 << 10
	// MaxBurstMessages is the most messages in a burst.
	MaxBurstMessages = 256
)

// filler is the payload of a burst. It is random, because a tunnel may compress.
var filler = sync.OnceValue(func() []float32 {
	r, data := rng.At(0, rng.Initial, 0, 0), make([]float32, BurstMessageFloats)
	for i := range data {
		data[i] = r.Float32()
	}
	return data
})

// SendBurstControl sends a request or a result, which has no floats.
func (o *Outbox) SendBurstControl(inbox string, g *api.Gauge) {
	o.Send(inbox, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: g}})
}

// SendBurst sends the burst that a request asks for: directly to its peer, or without one to an inbox
// on the bus.
func (o *Outbox) SendBurst(inbox string, request *api.Gauge) {
	size := request.MessageFloats
	count := max(1, (request.Floats+size-1)/size)
	for i := range count {
		head := &api.Gauge{Train: request.Train, Messages: count, Last: i == count-1}
		m := o.Message(&api.Envelope{Body: &api.Envelope_Gauge{Gauge: head}}, 0, nil, nil)
		m.Data = filler()[:min(size, request.Floats-i*size)] // after Message, which would round them
		if request.Peer == nil {
			o.Add(Send{inbox, m})
		} else {
			o.Add(SendDirect{int(request.Step), []string{request.Peer.Id}, m})
		}
	}
}

// A BurstTimer times the bursts that a process receives, one after the other.
type BurstTimer struct {
	burst               uint64
	arrived, half       uint32 // messages
	first, middle, last time.Duration
}

// Add takes a message of a burst, and returns the result after the last one. An empty burst with the same
// number asks for the result again. That has no gap if most messages were lost.
//
// The second half of a burst shows the lasting bandwidth of a link that lets short bursts pass faster.
// The whole burst counts if it was slower, because a busy process reads the waiting messages at once.
func (t *BurstTimer) Add(now time.Duration, msg bus.Message) *api.Gauge {
	g := msg.GetGauge()
	if len(msg.Data) > 0 {
		if g.Train != t.burst {
			*t = BurstTimer{burst: g.Train, half: max(1, g.Messages/2), first: now}
		}
		if t.arrived, t.last = t.arrived+1, now; t.arrived == t.half {
			t.middle = now
		}
	}
	if !g.Last {
		return nil
	}
	result := &api.Gauge{Train: g.Train}
	if g.Train == t.burst && t.arrived > t.half {
		result.GapNanos = uint64(max((t.last-t.first)/time.Duration(t.arrived-1), (t.last-t.middle)/time.Duration(t.arrived-t.half), 1))
	}
	return result
}
