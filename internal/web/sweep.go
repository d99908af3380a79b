package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/runs"
	"convoy/job"
)

type sweepView struct {
	*visit
	Sweep     *api.SweepRecord
	Winner    *api.Trial
	Validates bool // a trial has validation examples
	Cautions  []runs.Caution
	Ended     int          // trials
	Trials    []*api.Trial // a page of them, the best first
	Pager     pager
	Activity  activity
	Curves    curves
}

func (v *visit) sweep() view { return v.sweepNamed(v.Query.Get("sweep")) }

func (v *visit) sweepNamed(id string) view {
	record := ask(v, &v.page.sweeps, id, nil, func(ctx context.Context) (*api.SweepRecord, time.Duration, error) {
		r, err := v.page.source.Sweep(ctx, id)
		return r, often, err
	})
	if record == nil {
		return v.blank()
	}
	own := "sweep=" + record.Sweep
	s := sweepView{visit: v, Sweep: record, Activity: v.activity(own), Pager: v.pager(len(record.Trials), pageJobs)}
	for i, t := range record.Trials {
		if t.Outcome.Ended() {
			s.Ended++
		}
		if i+1 == int(record.Winner) {
			s.Winner = t
		}
	}
	s.Validates, s.Cautions = record.Split() != api.SplitOf(nil), runs.SweepCautions(record, nil)
	sort, badness := "-%s_accuracy", func(t *api.Trial) float64 { return -t.Deciding().Accuracy }
	if record.Plan.GetMetric() == job.MetricLoss {
		sort, badness = "%s_loss", func(t *api.Trial) float64 { return t.Deciding().Loss }
	}
	sort = fmt.Sprintf(sort, api.SplitOf(record.Trials[0].Validation))
	s.Trials = slices.SortedStableFunc(slices.Values(record.Trials), func(a, b *api.Trial) int {
		return cmp.Or(cmp.Compare(min(b.Epochs, 1), min(a.Epochs, 1)), cmp.Compare(badness(a), badness(b)))
	})[s.Pager.From:s.Pager.End]

	drawn := slices.Clone(s.Activity.Running[:min(len(s.Activity.Running), maxRuns/2)])
	best := v.search(client.Query{Where: []string{own, "step>0"}, Sort: []string{sort}, Limit: maxRuns}, "", s.Activity.version, tablePace)
	for _, j := range best.Jobs {
		if !contains(drawn, j.Job) {
			drawn = append(drawn, run{JobStatus: j, Index: len(drawn)})
		}
	}
	s.Curves = v.curves("Curves of the running and the best trials", drawn)
	return view{record.Sweep, s, slices.Concat([]string{"sweep"}, s.Activity.parts(), []string{"trials"})}
}
