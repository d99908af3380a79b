package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"convoy/api"
	"convoy/internal/system/budget"
)

var (
	diskFreeBytes         = newDesc("disk_free_bytes", "Free space on the disk of the data folder.")
	diskSizeBytes         = newDesc("disk_size_bytes", "Size of that disk.")
	diskMinFreeBytes      = newDesc("disk_min_free_bytes", "Free space below which new jobs and data are refused.")
	tlsCertExpiryTimeDesc = newDesc("key_expiry_timestamp_seconds", "When the key in this process's folder expires unless it is renewed.")

	bufferBytesDesc       = newDesc("buffer_bytes", "Memory that holds requests and queued messages of peers.")
	bufferLimitBytesDesc  = newDesc("buffer_limit_bytes", "Memory that those buffers may take.")
	disconnectedPeersDesc = newDesc("disconnected_peers_total", "Stalled or slow peers that were disconnected to free memory.")
)

func collectMemoryBudget(out metricSink) {
	usage := budget.Process().Usage()
	out.sendGauge(bufferBytesDesc, float64(usage.UsedBytes))
	out.sendGauge(bufferLimitBytesDesc, float64(usage.LimitBytes))
	out <- prometheus.MustNewConstMetric(disconnectedPeersDesc, prometheus.CounterValue, float64(usage.DisconnectedPeers))
}

// RegisterDiskMetrics registers the gauges for the disk that holds the coordinator's data folder. measure is called at
// each Prometheus scrape. Register the gauges only once.
func (r *Replica) RegisterDiskMetrics(measure func() *api.DiskSpace) {
	r.registry.MustRegister(collectorFunc(func(out metricSink) {
		if d := measure(); d.Problem == "" {
			out.sendGauge(diskFreeBytes, float64(d.Free))
			out.sendGauge(diskSizeBytes, float64(d.Total))
			out.sendGauge(diskMinFreeBytes, float64(d.MinFree))
		}
	}))
}

// RegisterTLSKeyExpiry registers the gauge for the expiry time of the process's stored TLS certificate. Register the gauge
// only once.
func (p *Process) RegisterTLSKeyExpiry(expires func() time.Time) {
	p.registry.MustRegister(collectorFunc(func(out metricSink) { out.sendGauge(tlsCertExpiryTimeDesc, float64(expires().Unix())) }))
}

// RegisterBuildInfo registers the metric convoy_build_info, whose label is the program's version. Register the
// metric only once.
func (p *Process) RegisterBuildInfo(release string) {
	p.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "convoy_build_info", Help: "Always 1.", ConstLabels: prometheus.Labels{"version": release},
	}, func() float64 { return 1 }))
}
