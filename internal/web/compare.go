package web

import (
	"slices"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/runs"
)

type comparison struct {
	*visit
	Curves   curves
	Settings []query.Key // that differ
	Note     string      // why the results may not be comparable
	Paired   *pairedView

	Corrected bool // the data set of some job has a table of corrections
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
	c := comparison{visit: v, Curves: v.comparedCurves(lists.Map(runsOf(jobs...), v.withRates)), Settings: query.Differing(jobs)}
	c.Corrected = slices.ContainsFunc(jobs, func(j *api.JobStatus) bool { return v.correctionsVersion(j) != "" })
	if digested := v.withExampleDigests(jobs); digested != nil {
		c.Note, c.Paired = runs.DataDiffers(digested), v.paired(digested)
	}
	return view{"Comparison", c, []string{"compare", "paired", "curves", "differences"}}
}

// A rateRow has one rate of one split for each compared job. A job without it has an empty figure.
type rateRow struct {
	Heading string
	Cells   []figure
}

// Rates returns the sensitivity and the specificity of the jobs with a positive class.
func (c comparison) Rates() (rows []rateRow) {
	for _, split := range []string{cautions.PooledSplit, cautions.TestSplit, cautions.ValidationSplit} {
		for _, name := range cautions.RateNames {
			row, found := rateRow{Heading: rateHeading(split, name)}, false
			for _, r := range c.Curves.Runs {
				cell := lists.Find(rateFigures(split, r.RatesIn(split)), func(f figure) bool { return f.Heading == row.Heading })
				row.Cells, found = append(row.Cells, cell), found || cell.Value != ""
			}
			if found {
				rows = append(rows, row)
			}
		}
	}
	return rows
}
