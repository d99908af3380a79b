package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"convoy/api"
	"convoy/client"
	"convoy/client/runs"
	"convoy/cluster/port"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/keys"
	"convoy/train"
)

// sharing has the flags that let other machines help.
type sharing struct {
	on                bool
	listen, advertise string
}

func (s *sharing) flags(flags *pflag.FlagSet) {
	flags.BoolVar(&s.on, "share", false, "let other machines join as workers, over TLS")
	flags.StringVar(&s.listen, "listen", "", "with --share, the address to listen on (default: port "+client.DefaultPort+" of all interfaces, or a free port); with --distributed, HOST:0")
	flags.StringVar(&s.advertise, "advertise", "", "with --share, the host:port to print for other machines (default: this machine's IP address)")
	help.Distributed.Add(flags, "share", "listen", "advertise")
}

// open returns the listener, or nil without --share.
func (s *sharing) open() (net.Listener, error) {
	if !s.on {
		if s.listen != "" || s.advertise != "" {
			return nil, failure.Usagef("--listen and --advertise need --share: without it, train opens no port")
		}
		return nil, nil
	}
	if err := cmp.Or(cli.CheckAddress("--listen", s.listen), cli.CheckAddress("--advertise", s.advertise)); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", cmp.Or(s.listen, ":"+client.DefaultPort))
	if s.listen == "" && platform.InUse(err) {
		l, err = net.Listen("tcp", ":0")
	}
	if err != nil {
		return nil, failure.Usagef("--share: %w: give --listen a free port of this machine", err)
	}
	s.advertise = cmp.Or(s.advertise, port.Reachable(l.Addr()))
	return l, nil
}

func (s *sharing) invitation(e train.Shared) string {
	return "To add a machine, run there:  " + joining.Line(keys.Worker, []string{s.advertise}, e.Token)
}

const helpersEvery = time.Second

// watchHelpers says what changes about the workers of other machines, until ctx ends.
func watchHelpers(ctx context.Context, cl *client.Client, say func(string)) {
	var h helpers
	for ticks := time.Tick(helpersEvery); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		cluster, err := cl.Cluster(ctx)
		if err != nil {
			continue // the run reports a cluster that has failed
		}
		scaling := func(job string) string {
			s, _ := cl.Status(ctx, job)
			return s.GetScaling()
		}
		for _, line := range h.see(cluster, scaling) {
			say(line)
		}
	}
}

// helpers remembers what was last said about each worker of another machine.
type helpers struct{ said map[string]string }

// see returns a line for each worker whose part has changed. scaling says what a job's workers gain.
func (h *helpers) see(cluster *api.ClusterStatus, scaling func(job string) string) (lines []string) {
	now := map[string]string{}
	for _, w := range cluster.GetWorkers() {
		if strings.HasPrefix(w.Id, cluster.Leader+"-") { // it runs in this process
			continue
		}
		before, known := h.said[w.Id]
		if !known && w.Problem == "" {
			lines = append(lines, fmt.Sprintf("worker %s has joined with %s", w.Id, text.NumberOf(int(w.Threads), "thread")))
		}
		part, why := partOf(w, cluster.Workers, scaling)
		if part == "" || part == computes && before == helps { // the leader measures again now and then
			part = before
		}
		now[w.Id] = part
		if part != before {
			lines = append(lines, "worker "+w.Id+" "+strings.TrimSuffix(part+": "+why, ": "))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h.said)) {
		if _, there := now[id]; !there {
			lines = append(lines, "worker "+id+" has left")
		}
	}
	h.said = now
	return lines
}

// A worker computes, and helps once its gain is measured. The figures change all the time, so they
// are said once.
const computes, helps = "computes", "helps"

// partOf returns what one of the workers does, or "" if that is about to change.
func partOf(w *api.WorkerStatus, all []*api.WorkerStatus, scaling func(job string) string) (part, why string) {
	lagging := runs.WhyLagging(w, all)
	switch {
	case w.Problem != "":
		return "does not compute", w.Problem
	case w.Reserve:
		return "is not used", scaling(w.Job)
	case lagging != "":
		return "is not used", lagging
	case len(w.Ranges) == 0:
		return "", ""
	}
	if gain := scaling(w.Job); strings.Contains(gain, "times as fast") {
		return helps, gain
	}
	return computes, ""
}
