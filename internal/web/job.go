package web

import (
	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/jobs/query"
)

// jobView has the data of a job's views. Each fills in its own fields, and a report all.
type jobView struct {
	*visit
	Run     run
	Curves  curves
	Network networkView
	Log     eventLog
	Ledger  ledgerPage
}

// ofJob returns a view with a job's heading above some parts, whose data fill collects.
func (v *visit) ofJob(id string, fill func(*jobView), parts ...string) view {
	j := v.status(id)
	if j == nil {
		return v.blank()
	}
	data := &jobView{visit: v, Run: run{JobStatus: j}}
	fill(data)
	return view{j.Job, data, append([]string{"job"}, parts...)}
}

func (v *visit) job(id string) view {
	return v.ofJob(id, func(d *jobView) {
		d.Run.History = v.history(d.Run.JobStatus)
		d.Curves = v.curves("Curves", []run{d.Run})
	}, "curves", "timing", "results")
}

type comparison struct {
	*visit
	Curves   curves
	Settings []query.Key // that differ
}

func (v *visit) compare(ids []string) view {
	if len(ids) > maxRuns {
		return v.failed(refusal(codes.InvalidArgument, "%d jobs cannot be told apart in one chart: choose at most %d", len(ids), maxRuns))
	}
	var jobs []*api.JobStatus
	for _, id := range ids {
		if j := v.status(id); j != nil {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		return v.blank()
	}
	c := comparison{v, v.curves("Curves", runsOf(jobs...)), query.Differing(jobs)}
	return view{"Comparison", c, []string{"compare", "curves", "differences"}}
}
