package cluster

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/steptime"
	"convoy/job"
)

// A machine takes the steps of a job with real caches. A forward pass through the backbone takes 30 ms.
type machine struct {
	workers    int
	breakAt    int  // a step, or 0
	forgets    bool // in the break
	cachesNone bool
}

func (m machine) rows(r job.Recipe, costs []steptime.StageCost) (rows []*api.LedgerRow) {
	seq, random, cached, at := r.Sequence(), rand.New(rand.NewPCG(1, 2)), map[[3]int]bool{}, int64(1e18)
	var order []int
	for t := range seq.Len() {
		step, frozen, ms := seq.At(t), costs[r.StageAt(t).Index].PerTrainingExample.FrozenLayerMACs > 0, 0.0
		if step.Index == 0 {
			order = random.Perm(seq.Train)
		}
		if t == m.breakAt {
			if at += 3600e9; m.forgets {
				clear(cached)
			}
		}
		for i := range step.Examples {
			key, cost := [3]int{-1 - i}, 30.0
			if !step.Evaluation {
				if key = [3]int{order[seq.First(step.Index)+i], i % m.workers}; r.AugmentAt(t).Flip {
					key[2] = random.IntN(2)
				}
			}
			if !frozen && !step.Evaluation {
				cost = 100 // more than the costs say
			} else if frozen && cached[key] && !step.Final {
				cost = 0.02
			}
			ms, cached[key] = ms+cost, !m.cachesNone
		}
		at += int64(ms * 1e6)
		rows = append(rows, &api.LedgerRow{
			Step: uint64(t), Evaluation: step.Evaluation, Final: step.Final, Examples: uint32(step.Examples),
			UnixNanos: at, TookUs: uint64(1000 * ms), Workers: make([]string, m.workers),
		})
	}
	return rows
}

func TestTimeLeft(t *testing.T) {
	head := steptime.StageCost{PerTrainingExample: steptime.ExampleCost{UncacheableMACs: 0.003, FrozenLayerMACs: 1}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: 0.001, FrozenLayerMACs: 1}}
	whole := steptime.StageCost{PerTrainingExample: steptime.ExampleCost{UncacheableMACs: 3}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: 1}}
	staged := func(epochs float32) func(*job.Recipe) {
		return func(r *job.Recipe) { r.Stages = []job.Stage{{Epochs: epochs}, {}} }
	}
	for name, c := range map[string]struct {
		change  func(*job.Recipe)
		costs   []steptime.StageCost
		machine machine
		from    int // the first step after which the rest can be known
	}{
		"all layers":         {costs: []steptime.StageCost{whole}},
		"large evaluations":  {change: func(r *job.Recipe) { r.Data.Val, r.Data.Test = 9000, 50000 }, costs: []steptime.StageCost{whole}},
		"rounds":             {change: func(r *job.Recipe) { r.LocalSteps = 16 }, costs: []steptime.StageCost{whole}},
		"frozen":             {costs: []steptime.StageCost{head}},
		"frozen, with flips": {change: func(r *job.Recipe) { r.Augment.Flip = true }, costs: []steptime.StageCost{head}},
		"four caches":        {costs: []steptime.StageCost{head}, machine: machine{workers: 4}},
		"no cache":           {costs: []steptime.StageCost{head}, machine: machine{cachesNone: true}, from: 82},
		"two stages":         {change: staged(8), costs: []steptime.StageCost{head, whole}},
		"part of an epoch":   {change: staged(0.4), costs: []steptime.StageCost{head, whole}},
		"continued":          {change: func(r *job.Recipe) { staged(3)(r); r.Schedule.Start.Epochs = 5 }, costs: []steptime.StageCost{head, whole}},
		"pause":              {costs: []steptime.StageCost{whole}, machine: machine{breakAt: 100}},
		"resumed":            {costs: []steptime.StageCost{head}, machine: machine{breakAt: 100, forgets: true}, from: 100},
		"new leader":         {change: staged(8), costs: []steptime.StageCost{head, whole}, machine: machine{breakAt: 100}},
	} {
		r := job.Recipe{Data: job.Data{Train: 2560, Test: 1000}, Epochs: 10, Batch: 64, MicroBatches: 4}
		if c.change != nil {
			c.change(&r)
		}
		c.machine.workers = max(1, c.machine.workers)
		rows, p := c.machine.rows(r, c.costs), ledger.NewTimeLeftEstimator(r, c.costs, false)
		var left time.Duration
		for _, row := range rows {
			left += time.Duration(row.TookUs) * time.Microsecond
		}
		for step, row := range rows {
			p.AddRow(row)
			left -= time.Duration(row.TookUs) * time.Microsecond
			if got := p.TimeLeft(); step >= c.from && math.Abs((got-left).Seconds()) > 0.2*left.Seconds()+2 {
				t.Errorf("%s: %v left after step %d, want %v", name, got, step, left)
				break
			}
		}
	}
}

// TestTimeLeftWithExtraction: 3,560 images take 30 ms each before the first step, and the second stage three times that.
func TestTimeLeftWithExtraction(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 2560, Test: 1000}, Epochs: 3, Batch: 64, MicroBatches: 4, Stages: []job.Stage{{Epochs: 2}, {}}}
	shared := steptime.ExampleCost{FrozenLayerMACs: 1, IsFeatureCachePrefilled: true}
	costs := []steptime.StageCost{{PerTrainingExample: shared, PerEvaluationExample: shared, FeatureExtractionMACs: 3560}, {PerTrainingExample: steptime.ExampleCost{UncacheableMACs: 3}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: 1}}}
	p := ledger.NewTimeLeftEstimator(r, costs, false)
	const each = 30 * time.Millisecond
	rest := (3*2560 + 1000) * each
	if got, want := p.TimeLeftDuringExtraction(false, 0.25, 0.5, 890*each), 1780*each+rest; (got - want).Abs() > time.Second {
		t.Errorf("%v left in the middle of the extraction, want %v", got, want)
	}
	withTeacher := slices.Clone(costs)
	withTeacher[0].TeacherLogitPassMACs = 80_000
	taught := ledger.NewTimeLeftEstimator(r, withTeacher, false)
	if got, want := taught.TimeLeftDuringExtraction(true, 0.25, 0.5, 20_000*each), (40_000+3560)*each+rest; (got - want).Abs() > time.Second {
		t.Errorf("%v left in the middle of a teacher's pass, want %v", got, want)
	}
	if got, want := taught.TimeLeftDuringExtraction(false, 0.25, 0.5, 890*each), 1780*each+rest; (got - want).Abs() > time.Second {
		t.Errorf("%v left in the extraction after a teacher's pass, want %v", got, want)
	}
	p.AddRow(&api.LedgerRow{Examples: 64, UnixNanos: 1e18, TookUs: uint64((3560 * each).Microseconds())})
	if got := p.TimeLeft(); (got - rest).Abs() > time.Second {
		t.Errorf("%v left after the first step, want %v", got, rest)
	}
}

// TestWorkDone has a head that trains for free, after a teacher's pass and an extraction of 1,000 units
// each. The second stage takes 8,000.
func TestWorkDone(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 2000, Test: 2000}, Epochs: 3, Batch: 100, MicroBatches: 4, Stages: []job.Stage{{Epochs: 2}, {}}}
	shared := steptime.ExampleCost{FrozenLayerMACs: 1, IsFeatureCachePrefilled: true}
	work := ledger.NewProgressCalculator(r, []steptime.StageCost{
		{PerTrainingExample: shared, PerEvaluationExample: shared, TeacherLogitPassMACs: 1000, FeatureExtractionMACs: 1000},
		{PerTrainingExample: steptime.ExampleCost{UncacheableMACs: 3}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: 1}},
	})
	for name, c := range map[string]struct {
		step       int
		extraction *api.Extraction
		want       float64
	}{
		"start":                    {0, nil, 0},
		"half the teacher's pass":  {0, &api.Extraction{Done: 1, Total: 2, Teacher: true}, 0.05},
		"half the extraction":      {0, &api.Extraction{Done: 1, Total: 2}, 0.15},
		"a repeated extraction":    {5, &api.Extraction{Done: 1, Total: 2}, 0.2},
		"two thirds of the steps":  {42, nil, 0.2},
		"all but the last of them": {62, nil, 0.8},
		"end":                      {63, nil, 1},
	} {
		if got := work.FractionDone(c.step, c.extraction); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: %v of the work is done, want %v", name, got, c.want)
		}
	}
}
