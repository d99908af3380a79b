package bus

import "convoy/internal/cluster/metrics"

// StatsSource provides message counters. The transports and mesh.Mesh implement it.
type StatsSource interface{ Stats() Stats }

// RegisterMetrics registers the bus's Prometheus metrics with m. Each metric is the sum of the counters of the
// transport c, if c has counters, and of the additional sources.
func RegisterMetrics(c Transport, m *metrics.Process, sources ...StatsSource) {
	if counter, ok := c.(StatsSource); ok {
		sources = append([]StatsSource{counter}, sources...)
	}
	if len(sources) == 0 {
		return
	}
	m.RegisterTransportMetrics(func() (sum metrics.TransportStats) {
		for _, source := range sources {
			s := source.Stats()
			sum.SentMessages += s.PublishedMessages
			sum.SentBytes += s.SentBytes
			sum.ReceivedMessages += s.ReceivedMessages
			sum.ReceivedBytes += s.ReceivedBytes
			sum.SendFailures += s.SendFailures
			sum.ReceiveQueueDrops += s.ReceiveQueueDrops
			sum.MalformedMessages += s.MalformedMessages
		}
		return sum
	})
}
