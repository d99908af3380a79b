package ledger

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/job"
)

// each yields rows and then, if there is one, an error.
func each(rows []*api.LedgerRow, end error) func(func(*api.LedgerRow, error) bool) {
	return func(yield func(*api.LedgerRow, error) bool) {
		for _, r := range rows {
			if !yield(r, nil) {
				return
			}
		}
		if end != nil {
			yield(nil, end)
		}
	}
}

func TestHistory(t *testing.T) {
	r := job.Recipe{
		Data: job.Data{Train: 5, Test: 10}, Epochs: 2, Batch: 4, MicroBatches: 1,
		Optimizer: job.Optimizer{LR: 0.5}, Schedule: job.Schedule{Type: job.ScheduleStep, Every: 1, Gamma: 0.5},
	}
	rows := []*api.LedgerRow{
		{Step: 0, Epoch: 1, LossSum: 8, Correct: 1, Top5: 3, Examples: 4, UnixNanos: 2e9},
		{Step: 1, Epoch: 1, LossSum: 1, Correct: 1, Top5: 1, Examples: 1, UnixNanos: 3e9},
		{Step: 2, Epoch: 1, Evaluation: true, LossSum: 5, Correct: 3, Top5: 9, Examples: 10, UnixNanos: 4e9},
		{Step: 3, Epoch: 2, LossSum: 4, Correct: 4, Top5: 4, Examples: 4, UnixNanos: 5e9},
		{Step: 4, Epoch: 2, LossSum: 1, Examples: 1, UnixNanos: 6e9},
		{Step: 5, Epoch: 2, Evaluation: true, LossSum: 1, Correct: 7, Top5: 10, Examples: 10, UnixNanos: 9e9},
	}
	want := []EpochMetrics{
		{1, 0, 0.5, 1.8, 0.4, nil, &api.Scores{Loss: 0.5, Accuracy: 0.3, Top5: 0.9}, 2 * time.Second},
		{2, 0, 0.25, 1, 0.8, nil, &api.Scores{Loss: 0.1, Accuracy: 0.7, Top5: 1}, 5 * time.Second},
	}
	for n, epochs := range map[int]int{0: 0, 2: 0, 3: 1, 5: 1, 6: 2} {
		got, err := EpochHistory(r, each(rows[:n], nil))
		if err != nil || !slices.EqualFunc(got, want[:epochs], func(a, b EpochMetrics) bool { return reflect.DeepEqual(a, b) }) {
			t.Errorf("%d rows: %+v, %v, want %+v", n, got, err, want[:epochs])
		}
	}
	if _, err := EpochHistory(r, each(rows[:4], errors.New("broken"))); err == nil || err.Error() != "broken" {
		t.Errorf("a ledger that breaks off gives %v", err)
	}
	if _, err := EpochHistory(r, each([]*api.LedgerRow{{Step: 6}}, nil)); err == nil || !strings.Contains(err.Error(), "another recipe") {
		t.Errorf("a step beyond the last gives %v", err)
	}
}

// The time between an interrupt and the next start is none of an epoch's.
func TestHistoryLeavesOutBreaks(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 40, Test: 10}, Epochs: 2, Batch: 4, MicroBatches: 1, Optimizer: job.Optimizer{LR: 0.5}}
	for name, c := range map[string]struct {
		breakBefore   int // this step; a step takes 100 ms
		first, second time.Duration
	}{
		"none":               {-1, 1000 * time.Millisecond, 1100 * time.Millisecond},
		"in an epoch":        {15, 1000 * time.Millisecond, 1000 * time.Millisecond},
		"before the test":    {10, 900 * time.Millisecond, 1100 * time.Millisecond},
		"between two epochs": {11, 1000 * time.Millisecond, 1000 * time.Millisecond},
	} {
		var rows []*api.LedgerRow
		at := int64(1e18)
		for step := range 22 {
			if at += 1e8; step == c.breakBefore {
				at += 3600e9
			}
			rows = append(rows, &api.LedgerRow{Step: uint64(step), Epoch: uint32(step/11 + 1), Evaluation: step%11 == 10, Examples: 4, UnixNanos: at})
		}
		got, err := EpochHistory(r, each(rows, nil))
		if err != nil || len(got) != 2 || got[0].Duration != c.first || got[1].Duration != c.second {
			t.Errorf("a break %s: %+v, %v, want %v and %v", name, got, err, c.first, c.second)
		}
	}
}

// Rounds and later stages are slow, but they are no breaks.
func TestSecondsOfRoundsAndStages(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 64, Test: 32}, Epochs: 2, Batch: 4, MicroBatches: 1, LocalSteps: 8, Stages: []job.Stage{{Epochs: 1}, {}}}
	for measured, first := range map[bool]time.Duration{true: 300 * time.Millisecond, false: 200 * time.Millisecond} {
		var rows []*api.LedgerRow
		at := int64(1e18)
		for step, ms := range []int64{100, 100, 100, 15000, 15000, 1000} {
			at += ms * 1e6
			row := &api.LedgerRow{Step: uint64(step), Epoch: uint32(step/3 + 1), Evaluation: step%3 == 2, Examples: 32, UnixNanos: at}
			if measured {
				row.TookUs, at = uint64(1000*ms), at+2e9 // a pause that is too short to stand out
			}
			rows = append(rows, row)
		}
		got, err := EpochHistory(r, each(rows, nil))
		if err != nil || len(got) != 2 || got[0].Duration != first || got[1].Duration != 31*time.Second || got[1].StageIndex != 1 {
			t.Errorf("measured %v: %+v, %v", measured, got, err)
		}
	}
}

func TestCourseKeepsTheLowestEpochAfterTheBestStage(t *testing.T) {
	c, older := NewTrainingCurve(), &api.Course{}
	for i, e := range []struct {
		stage  int
		score  float64
		lowest uint32
	}{{0, 0.1, 0}, {0, 0.8, 0}, {1, 0.6, 3}, {1, 0.5, 4}, {1, 0.9, 4}, {2, 0.7, 6}, {2, 0.8, 6}, {3, 0.75, 6}} {
		epoch := EpochMetrics{Number: i + 1, StageIndex: e.stage, Test: &api.Scores{Accuracy: e.score}}
		AddEpochToTrainingCurve(c, epoch)
		AddEpochToTrainingCurve(older, epoch)
		if c.Lowest.Epoch != e.lowest || older.Lowest != nil {
			t.Errorf("after epoch %d the lowest is %v, want epoch %d; an older course has %v", i+1, c.Lowest, e.lowest, older.Lowest)
		}
	}
}

func TestCourseKeepsTheBestEndOfAStage(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 6, Test: 10}, Epochs: 4, Batch: 4, MicroBatches: 1, Stages: []job.Stage{{Epochs: 2}, {Epochs: 1}, {}}}
	c := &api.Course{}
	for i, right := range []uint32{10, 9, 8, 7} {
		step := uint64(3 * i)
		AddRowToTrainingCurve(c, &api.LedgerRow{Step: step, LossSum: float64(right), Correct: 3, Examples: 4}, &r)
		AddRowToTrainingCurve(c, &api.LedgerRow{Step: step + 1, LossSum: 2, Examples: 2}, &r)
		AddRowToTrainingCurve(c, &api.LedgerRow{Step: step + 2, Epoch: uint32(i + 1), Evaluation: true, Correct: right, Examples: 10}, &r)
	}
	if l := c.Last; c.Staged.Epoch != 2 || c.Staged.Score != 0.9 || l.Stage != 2 || l.TrainLoss != 1.5 || l.TrainAccuracy != 0.5 {
		t.Error(c)
	}
}
