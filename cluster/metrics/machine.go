package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"convoy/api"
)

var (
	diskFree    = describe("disk_free_bytes", "Free space on the disk of the data folder.")
	diskSize    = describe("disk_size_bytes", "Size of that disk.")
	diskMinFree = describe("disk_min_free_bytes", "Free space below which new jobs and data are refused.")
	keyExpiry   = describe("key_expiry_timestamp_seconds", "When the key in this process's folder expires unless it is renewed.")
)

// Disk shows what measure returns at each scrape. Call it once.
func (r *Replica) Disk(measure func() *api.DiskSpace) {
	r.registry.MustRegister(atScrape(func(out gauges) {
		if d := measure(); d.Problem == "" {
			out.set(diskFree, float64(d.Free))
			out.set(diskSize, float64(d.Total))
			out.set(diskMinFree, float64(d.MinFree))
		}
	}))
}

// Key shows when the process's saved key expires. Call it once.
func (p *Process) Key(expires func() time.Time) {
	p.registry.MustRegister(atScrape(func(out gauges) { out.set(keyExpiry, float64(expires().Unix())) }))
}

// Release shows the program's release. Call it once.
func (p *Process) Release(release string) {
	p.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "convoy_build_info", Help: "Always 1.", ConstLabels: prometheus.Labels{"version": release},
	}, func() float64 { return 1 }))
}
