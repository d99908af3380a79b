package traincmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cluster/metrics"
)

// monitoring is what `train` shows to other tools.
type monitoring struct {
	follow.Outlets
	metrics *metrics.Replica
}

// attach adds the flags to a command that has its RunE. The ports are opened before it runs, so
// that one that is taken leaves no run folder behind.
func (m *monitoring) attach(c *cobra.Command) {
	var probes cli.Probes
	var security cli.Security
	probes.Flags(c.Flags())
	security.InsecureFlag(c.Flags(), "allow --http, --metrics-listen and --pprof-listen beyond loopback, without encryption or keys")
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := cmp.Or(probes.Check(security), security.CheckLocal("--metrics-listen", probes.Metrics)); err != nil {
			return err
		}
		m.metrics = metrics.NewReplica()
		m.metrics.Release(cli.Release())
		stop, err := probes.Serve(m.metrics.Page(), func(url string) { cli.Note(c, "listening at "+url) })
		if err != nil {
			return err
		}
		defer stop()
		return run(c, args)
	}
	m.Outlets.Attach(c)
}
