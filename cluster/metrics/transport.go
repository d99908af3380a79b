package metrics

import "github.com/prometheus/client_golang/prometheus"

// TransportStats holds the cumulative message and byte counters of a process's message transport.
type TransportStats struct {
	SentMessages, SentBytes                          uint64
	ReceivedMessages, ReceivedBytes                  uint64
	LostMessages, DroppedMessages, MalformedMessages uint64
}

// RegisterTransport registers the message bus's metrics. currentStats is called at each Prometheus scrape.
func (p *Process) RegisterTransport(currentStats func() TransportStats) {
	p.registry.MustRegister(collectorFunc(func(out metricSink) {
		n := currentStats()
		count := func(d *prometheus.Desc, v uint64, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
		}
		count(busMessages, n.SentMessages, "sent")
		count(busMessages, n.ReceivedMessages, "received")
		count(busMessages, n.LostMessages, "lost")
		count(busMessages, n.DroppedMessages, "dropped")
		count(busBytes, n.SentBytes, "sent")
		count(busBytes, n.ReceivedBytes, "received")
		count(busMalformed, n.MalformedMessages)
	}))
}

var (
	busMessages  = prometheus.NewDesc("convoy_bus_messages_total", "Messages on the bus.", []string{"what"}, nil)
	busBytes     = prometheus.NewDesc("convoy_bus_bytes_total", "Bytes of messages on the bus.", []string{"direction"}, nil)
	busMalformed = prometheus.NewDesc("convoy_bus_malformed_total", "Frames off the bus that were no message.", nil, nil)
)
