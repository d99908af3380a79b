package wire

import (
	"sync"

	"convoy/api"
	"convoy/internal/numeric/rng"
)

const (
	// GaugeFloats is the most floats in one message of a train. Messages are small, because a NATS
	// server passes on only whole ones.
	GaugeFloats = 16 << 10
	// GaugeMessages is the most messages in a train.
	GaugeMessages = 256
)

// filler is the payload of a train. It is random, because a tunnel may compress.
var filler = sync.OnceValue(func() []float32 {
	r, data := rng.At(0, rng.Initial, 0, 0), make([]float32, GaugeFloats)
	for i := range data {
		data[i] = r.Float32()
	}
	return data
})

// SendTrain sends some floats in messages of at most size floats, which is up to GaugeFloats. The
// last message, which may be empty, has the head last.
func (o *Outbox) SendTrain(subject string, floats, size int, last *api.Gauge) {
	last.Last = true
	for left := floats; ; left -= size {
		head := last
		if left > size {
			head = &api.Gauge{Train: last.Train}
		}
		m := o.Message(&api.Envelope{Body: &api.Envelope_Gauge{Gauge: head}}, 0, nil, nil)
		m.Data = filler()[:min(left, size)] // after Message, which would round them
		if o.Do(Send{subject, m}); head == last {
			return
		}
	}
}
