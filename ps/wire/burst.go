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

// burstPayload is the payload of a burst. It is random, because a tunnel may compress.
var burstPayload = sync.OnceValue(func() []float32 {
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
		header := &api.Gauge{Train: request.Train, Messages: count, Last: i == count-1}
		m := o.Message(&api.Envelope{Body: &api.Envelope_Gauge{Gauge: header}}, 0, nil, nil)
		m.Data = burstPayload()[:min(size, request.Floats-i*size)] // after Message, which would round them
		if request.Peer == nil {
			o.Add(Send{inbox, m})
		} else {
			o.Add(SendDirect{int(request.Step), []string{request.Peer.Id}, m})
		}
	}
}

// A BurstTimer times the bursts that a process receives, one after the other.
type BurstTimer struct {
	burstID                                        uint64
	messagesReceived, firstHalfMessages            uint32 // messages
	firstArrivalAt, middleArrivalAt, lastArrivalAt time.Duration
}

// Add takes a message of a burst, and returns the result after the last one. An empty burst with the same
// number asks for the result again. That has no gap if most messages were lost.
//
// The second half of a burst shows the lasting bandwidth of a link that lets short bursts pass faster.
// The whole burst counts if it was slower, because a busy process reads the waiting messages at once.
func (t *BurstTimer) Add(now time.Duration, msg bus.Message) *api.Gauge {
	g := msg.GetGauge()
	if len(msg.Data) > 0 {
		if g.Train != t.burstID {
			*t = BurstTimer{burstID: g.Train, firstHalfMessages: max(1, g.Messages/2), firstArrivalAt: now}
		}
		if t.messagesReceived, t.lastArrivalAt = t.messagesReceived+1, now; t.messagesReceived == t.firstHalfMessages {
			t.middleArrivalAt = now
		}
	}
	if !g.Last {
		return nil
	}
	result := &api.Gauge{Train: g.Train}
	if g.Train == t.burstID && t.messagesReceived > t.firstHalfMessages {
		result.GapNanos = uint64(max((t.lastArrivalAt-t.firstArrivalAt)/time.Duration(t.messagesReceived-1), (t.lastArrivalAt-t.middleArrivalAt)/time.Duration(t.messagesReceived-t.firstHalfMessages), 1))
	}
	return result
}
