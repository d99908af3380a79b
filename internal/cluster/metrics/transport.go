package metrics

import "github.com/prometheus/client_golang/prometheus"

// TransportStats holds the cumulative message and byte counters of a process's message transport.
type TransportStats struct {
	SentMessages, SentBytes                            uint64
	ReceivedMessages, ReceivedBytes                    uint64
	SendFailures, ReceiveQueueDrops, MalformedMessages uint64
}

// RegisterTransportMetrics registers the message bus's metrics. currentStats is called at each
// Prometheus scrape.
func (p *Process) RegisterTransportMetrics(currentStats func() TransportStats) {
	p.registry.MustRegister(collectorFunc(func(out metricSink) {
		n := currentStats()
		count := func(d *prometheus.Desc, v uint64, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
		}
		count(busMessagesDesc, n.SentMessages, "sent")
		count(busMessagesDesc, n.ReceivedMessages, "received")
		count(busMessagesDesc, n.SendFailures, "lost")
		count(busMessagesDesc, n.ReceiveQueueDrops, "dropped")
		count(busBytesDesc, n.SentBytes, "sent")
		count(busBytesDesc, n.ReceivedBytes, "received")
		count(busMalformedMessagesDesc, n.MalformedMessages)
	}))
}

var (
	busMessagesDesc          = prometheus.NewDesc("convoy_bus_messages_total", "Messages on the bus.", []string{"what"}, nil)
	busBytesDesc             = prometheus.NewDesc("convoy_bus_bytes_total", "Bytes of messages on the bus.", []string{"direction"}, nil)
	busMalformedMessagesDesc = prometheus.NewDesc("convoy_bus_malformed_total", "Frames off the bus that were no message.", nil, nil)
)
