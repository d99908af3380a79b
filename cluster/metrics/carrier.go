package metrics

import "github.com/prometheus/client_golang/prometheus"

// Carried has the counters of a message carrier since its start.
type Carried struct {
	SentMessages, SentBytes         uint64
	ReceivedMessages, ReceivedBytes uint64
	Lost, Dropped, Malformed        uint64
}

// Carrier registers the counters of a carrier. now returns their current values.
func (p *Process) Carrier(now func() Carried) {
	p.registry.MustRegister(atScrape(func(out gauges) {
		n := now()
		count := func(d *prometheus.Desc, v uint64, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
		}
		count(busMessages, n.SentMessages, "sent")
		count(busMessages, n.ReceivedMessages, "received")
		count(busMessages, n.Lost, "lost")
		count(busMessages, n.Dropped, "dropped")
		count(busBytes, n.SentBytes, "sent")
		count(busBytes, n.ReceivedBytes, "received")
		count(busMalformed, n.Malformed)
	}))
}

var (
	busMessages  = prometheus.NewDesc("convoy_bus_messages_total", "Messages on the bus.", []string{"what"}, nil)
	busBytes     = prometheus.NewDesc("convoy_bus_bytes_total", "Bytes of messages on the bus.", []string{"direction"}, nil)
	busMalformed = prometheus.NewDesc("convoy_bus_malformed_total", "Frames off the bus that were no message.", nil, nil)
)
