package progress

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/text"
)

const helpersEvery = time.Second

// WatchHelpers says what changes about the workers of other machines, until ctx ends.
func WatchHelpers(ctx context.Context, cl *client.Client, say func(string)) {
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
	lagging, outOfService := runs.WhyLagging(w, all), apitext.WhyOutOfService(w)
	switch {
	case w.Problem != "":
		return "does not compute", w.Problem
	case outOfService != nil:
		return "is " + outOfService.Words(), outOfService.Detail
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
