package web

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/job/query"
)

const pageJobs = 50

// home shows the jobs that the query names, or else what the cluster does.
func (v *visit) home() view {
	if p, preparing := v.page.reader.(*Preparation); preparing {
		return v.preparation(p)
	}
	switch jobs := v.Query["job"]; {
	case len(jobs) > 1:
		return v.compare(jobs)
	case len(jobs) == 1:
		return v.job(jobs[0])
	case !v.page.OpenOnRun:
		return v.overview()
	}
	newest := client.Query{Sort: []string{query.NewestFirst}, Limit: 1, WithoutFolds: true}
	found := v.search(newest, "", nil, pace{least: time.Hour})
	if found.Known && len(found.Jobs) == 0 { // the run is still starting
		found = v.search(newest, "", time.Now(), pace{})
	}
	switch {
	case len(found.Jobs) == 0:
		return v.blank()
	case found.Jobs[0].Sweep != "":
		return v.sweepNamed(found.Jobs[0].Sweep)
	}
	return v.job(found.Jobs[0].Job)
}

type overview struct {
	*visit
	Activity activity
	Curves   curves
	Cluster  *api.ClusterStatus
	Sweeps   []*api.SweepSummary
	Table    list
	Sort     string
}

func (v *visit) overview() view {
	o := overview{visit: v, Activity: v.withQueue(v.activity()), Sort: cmp.Or(v.Query.Get("sort"), "-ended")}
	version := o.Activity.version
	q := client.Query{Where: conditions(v.Query.Get("where")), Sort: []string{o.Sort}, Limit: pageJobs, WithoutFolds: true}
	o.Table = v.search(q, v.Query.Get("page"), version, tablePace)
	o.Sweeps = v.newestSweeps(version)
	if v.HasCluster() {
		o.Cluster = ask(v, &v.page.machines, "", version, func(ctx context.Context) (*api.ClusterStatus, time.Duration, error) {
			status, err := v.page.cluster.Cluster(ctx)
			return status, tick + often, err
		})
	}
	switch running := o.Activity.Running; {
	case len(running) > maxRuns:
		o.Curves = v.curves("Curves of the first running jobs", running)
	case len(running) > 0:
		o.Curves = v.curves("Curves", running)
	default:
		heading := "Curves of the jobs that ended last"
		if v.Query.Has("sort") || v.Query.Has("where") || v.Query.Has("page") {
			heading = "Curves of the first jobs in the table"
		}
		o.Curves = v.curves(heading, o.Table.Runs()[:min(len(o.Table.Jobs), 3)])
	}
	return view{"Jobs", o, slices.Concat([]string{"overview"}, o.Activity.parts(), []string{"queue", "machines", "sweeps", "ended"})}
}

// conditions reads a filter. Each plain word must be a part of a job's text: see query.Text.
// Unless it names a phase, the filter chooses among the ended jobs.
func conditions(filter string) (where []string) {
	phases := []string{"phase=finished|failed|cancelled|suspect"}
	for c := range strings.SplitSeq(filter, ",") {
		if c = strings.TrimSpace(c); strings.ContainsAny(c, "=<>~") {
			where = append(where, c)
			if strings.HasPrefix(strings.ToLower(c), "phase") {
				phases = nil
			}
			continue
		}
		for word := range strings.FieldsSeq(c) {
			where = append(where, query.Text+"~"+word)
			if query.IsPhase(word) {
				phases = nil
			}
		}
	}
	return append(phases, where...)
}

// column is a heading by which the table can be sorted.
type column struct{ Title, Order, Link string }

// Column returns the heading whose first click sorts by a key, such as -accuracy. The second
// click reverses that.
func (o overview) Column(title, sort string) column {
	key, order := strings.TrimPrefix(sort, "-"), "none"
	switch o.Sort {
	case key:
		order, sort = "ascending", "-"+key
	case "-" + key:
		order, sort = "descending", key
	}
	return column{title, order, o.With("sort", sort, "page", "")}
}
