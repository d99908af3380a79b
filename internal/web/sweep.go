package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

type sweepView struct {
	*visit
	Sweep     *api.SweepRecord
	Winner    *api.Trial
	Validates bool     // a trial has validation examples
	Metrics   []string // of the table, without the losses
	Figures   []figure // of the winner
	Cautions  []cautions.Caution
	Ended     int          // trials
	Trials    []*api.Trial // a page of them, the best first
	Pager     pager
	Activity  activity
	Stopped   list // the first trials that are paused or queued
	Curves    curves
}

func (v *visit) sweep() view { return v.sweepNamed(v.Query.Get("sweep")) }

func (v *visit) sweepNamed(id string) view {
	record := ask(v, &v.page.sweeps, id, nil, func(ctx context.Context) (*api.SweepRecord, time.Duration, error) {
		r, err := v.page.reader.Sweep(ctx, id)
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
	version := fmt.Sprint(s.Activity.version, " ", s.Ended) // a short trial may start and end between two lists
	if !record.Ended {
		q := client.Query{Where: []string{own, "phase=paused|queued"}, Sort: []string{"phase"}, Limit: 2 * pageJobs}
		s.Stopped = v.search(q, "", version, queuePace)
	}
	metric := cmp.Or(record.Plan.GetMetric(), measure.Accuracy)
	s.sumUp(metric)
	sort := bestFirst(api.SplitOf(record.Trials[0].Validation)+"_", metric)
	s.Trials = slices.SortedStableFunc(slices.Values(record.Trials), func(a, b *api.Trial) int {
		return cmp.Or(cmp.Compare(min(b.Epochs, 1), min(a.Epochs, 1)), cmp.Compare(b.Deciding().Gain(a.Deciding(), metric), 0))
	})[s.Pager.From:s.Pager.End]

	drawn := slices.Clone(s.Activity.Running[:min(len(s.Activity.Running), maxRuns/2)])
	best := v.search(client.Query{Where: []string{own, "step>0"}, Sort: []string{sort}, Limit: maxRuns}, "", version, tablePace)
	for _, j := range best.Jobs {
		if !contains(drawn, j.Job) {
			drawn = append(drawn, run{JobStatus: j, Index: len(drawn)})
		}
	}
	s.Curves = v.curves("Curves of the running and the best trials", drawn).with(metric)
	return view{record.Sweep, s, slices.Concat([]string{"sweep"}, s.Activity.parts(), []string{"trials"})}
}

// State returns a trial's outcome. Until it has one, it returns the phase of its job.
func (s sweepView) State(t *api.Trial) string {
	all := slices.Concat(s.Activity.Running, s.Activity.Waiting, s.Stopped.Runs())
	switch r := lists.Find(all, func(r run) bool { return r.Job == t.Job }); {
	case t.Outcome.Ended() || r.JobStatus == nil:
	case t.Outcome == api.Outcome_OUTCOME_PENDING || r.Paused():
		return r.Phase.Name()
	}
	return apitext.Outcome(t)
}

// An obstacle is the reason why some trials wait.
type obstacle struct {
	run    // the first of them
	Others int
}

// Obstacles says why a sweep does not go on, with the paused trials first. It is empty while a trial trains.
func (s sweepView) Obstacles() (all []obstacle) {
	const maxObstacles = 5
	if len(s.Activity.Running) > 0 || s.Sweep.Ended {
		return nil
	}
	for _, r := range slices.Concat(s.Stopped.Runs(), s.Activity.Waiting) {
		if i := slices.IndexFunc(all, func(o obstacle) bool { return o.Reason == r.Reason }); i >= 0 {
			all[i].Others++
		} else if len(all) < maxObstacles {
			all = append(all, obstacle{run: r})
		}
	}
	return all
}

// sumUp chooses the metrics to show, and describes the winner.
func (s *sweepView) sumUp(metric string) {
	leading, all := apitext.Shown([]string{metric})[0], []*api.Scores{}
	for _, t := range s.Sweep.Trials {
		if t.Epochs > 0 {
			leading, all = t.Deciding().Leading(), append(all, t.Deciding())
		}
	}
	s.Validates, s.Metrics = s.Sweep.Split() != api.SplitOf(nil), shownMetrics(leading, []string{metric}, all...)
	var winner *api.JobStatus
	if w := s.Winner; w != nil {
		if w.Validation != nil {
			s.Figures = figuresOf("winner's validation", w.Validation, s.Metrics[:1])
		}
		s.Figures = append(s.Figures, figuresOf("winner's test", w.Test(), s.Metrics)...)
		// The winner's job may have been deleted, which is no fault of this view.
		aside := *s.visit
		winner = aside.status(w.Job)
		s.Pending = aside.Pending
	}
	s.Cautions = cautions.OfSweep(s.Sweep, winner)
}
