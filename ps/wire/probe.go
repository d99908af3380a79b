package wire

import (
	"sync"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/rng"
)

// These constants limit the size of a bandwidth probe. A probe is a train of
// messages that are sent back to back. The gaps between their arrivals show the
// bandwidth of the network path (packet-train dispersion; Dovrolis et al.,
// 2004).
const (
	// MaxProbeMessageFloats is the maximum number of floats in one message of a
	// bandwidth probe. The messages are small, because a NATS server forwards a
	// message only after it has received all of it.
	MaxProbeMessageFloats = 16 << 10
	// MaxProbeMessages is the maximum number of messages in one bandwidth
	// probe.
	MaxProbeMessages = 256
)

// probePayload returns the payload of the messages of a bandwidth probe. The
// values are random, because a network tunnel might compress regular data.
var probePayload = sync.OnceValue(func() []float32 {
	r, data := rng.At(0, rng.Initial, 0, 0), make([]float32, MaxProbeMessageFloats)
	for i := range data {
		data[i] = r.Float32()
	}
	return data
})

// SendProbeRequestOrResult sends the request for a bandwidth probe, or the result of
// one, to an inbox on the message bus. The message has no payload.
func (o *Outbox) SendProbeRequestOrResult(inbox string, probe *api.Gauge) {
	o.Send(inbox, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: probe}})
}

// SendProbeTraffic sends the train of messages of the bandwidth probe that request
// describes. The messages go over a direct connection if the request names a
// peer, and otherwise to inbox on the message bus.
func (o *Outbox) SendProbeTraffic(inbox string, request *api.Gauge) {
	size := request.MessageFloats
	count := max(1, (request.Floats+size-1)/size)
	for i := range count {
		header := &api.Gauge{Train: request.Train, Messages: count, Last: i == count-1}
		m := o.BuildMessage(&api.Envelope{Body: &api.Envelope_Gauge{Gauge: header}}, 0, nil, nil)
		// Attach the payload only after building the message, so that the
		// payload is not rounded to bfloat16.
		m.Data = probePayload()[:min(size, request.Floats-i*size)]
		if request.Peer == nil {
			o.Add(Send{inbox, m})
		} else {
			o.Add(SendDirect{int(request.Step), []string{request.Peer.Id}, m})
		}
	}
}

// A BandwidthProbeTimer times the arrivals of the messages of a bandwidth probe at the
// receiver. It tracks one probe at a time, and the first message of another
// probe resets it. The zero value is ready for use.
type BandwidthProbeTimer struct {
	probeID          uint64
	messagesReceived uint32
	// firstHalfMessages is the number of messages in the first half of the
	// probe. middleArrivalAt is the time at which the last of those messages
	// arrived.
	firstHalfMessages uint32
	firstArrivalAt    time.Duration
	middleArrivalAt   time.Duration
	lastArrivalAt     time.Duration
}

// ObserveMessage records the arrival of one message of a bandwidth probe. After the
// probe's last message it returns the result, the mean gap between arrivals,
// and before that it returns nil. A last message without payload asks for the
// result again. The result has no gap if half or more of the messages were
// lost.
//
// The gap is the larger of two means. The mean of the probe's second half shows
// the sustained bandwidth of a link that lets short bursts pass faster. The
// mean of the whole probe is right if a busy receiver has read the queued
// messages all at once.
func (t *BandwidthProbeTimer) ObserveMessage(now time.Duration, msg bus.Message) *api.Gauge {
	g := msg.GetGauge()
	if len(msg.Data) > 0 {
		if g.Train != t.probeID {
			*t = BandwidthProbeTimer{probeID: g.Train, firstHalfMessages: max(1, g.Messages/2), firstArrivalAt: now}
		}
		t.messagesReceived++
		t.lastArrivalAt = now
		if t.messagesReceived == t.firstHalfMessages {
			t.middleArrivalAt = now
		}
	}
	if !g.Last {
		return nil
	}
	result := &api.Gauge{Train: g.Train}
	if g.Train == t.probeID && t.messagesReceived > t.firstHalfMessages {
		result.GapNanos = uint64(max((t.lastArrivalAt-t.firstArrivalAt)/time.Duration(t.messagesReceived-1), (t.lastArrivalAt-t.middleArrivalAt)/time.Duration(t.messagesReceived-t.firstHalfMessages), 1))
	}
	return result
}
