package metrics

import "github.com/prometheus/client_golang/prometheus"

// Release shows the program's release. Call it once.
func (p *Process) Release(release string) {
	p.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "convoy_build_info", Help: "Always 1.", ConstLabels: prometheus.Labels{"version": release},
	}, func() float64 { return 1 }))
}
