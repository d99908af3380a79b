package bus

import "convoy/cluster/metrics"

// Counter is a source of Stats, such as a carrier or a mesh.
type Counter interface{ Stats() Stats }

// Show adds the sum of a carrier's and other sources' counters to a process's metrics.
func Show(c Transport, m *metrics.Process, sources ...Counter) {
	if counter, ok := c.(Counter); ok {
		sources = append([]Counter{counter}, sources...)
	}
	if len(sources) == 0 {
		return
	}
	m.Carrier(func() (sum metrics.Carried) {
		for _, source := range sources {
			s := source.Stats()
			sum.SentMessages += s.Published
			sum.SentBytes += s.SentBytes
			sum.ReceivedMessages += s.Received
			sum.ReceivedBytes += s.ReceivedBytes
			sum.Lost += s.Lost
			sum.Dropped += s.Dropped
			sum.Malformed += s.Malformed
		}
		return sum
	})
}
