package stories

import (
	"context"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/test/clustertest"
)

// measuredJob travels as bfloat16, which must not round its answers.
const measuredJob = `model:
  layers: [{type: maxpool, kernel: 4}, {type: conv, out: 1, kernel: 1}, {type: flatten}, {type: linear, out: 10}]
data: {name: small, dir: ., validation: 0.25}
micro_batches: 4
optimizer: {lr: 0.1}
wire: bf16
audit: 0.5
`

// withSeveralLabels gives the digits below 9 that label too, and the digit 9 none.
func withSeveralLabels(t *testing.T, s *data.Set) *data.Set {
	about := s.Manifest
	about.Target, about.LabelSets = job.TargetSeveral, [][]int32{{}}
	for digit := range int32(9) {
		about.LabelSets = append(about.LabelSets, []int32{digit, 9})
	}
	several, err := core.Import(about, shifted{s.Train}, shifted{s.Test})
	if err != nil {
		t.Fatal(err)
	}
	return several
}

// shifted has the labels of withSeveralLabels.
type shifted struct{ core.Split }

func (s shifted) Example(i int, pixels []byte) int { return (s.Split.Example(i, pixels) + 1) % 10 }

// TestMeasuredHasOneHash kills the leader of jobs that decide by a metric of their answers.
func TestMeasuredHasOneHash(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const postponed = "postponed checkpoints"
	digits := clustertest.Digits(240, 31, 4<<20)
	for name, j := range map[string]struct {
		set  *data.Set
		keys string
	}{
		// The default rule needs more examples before it moves a threshold.
		"several labels": {withSeveralLabels(t, clustertest.Digits(480, 31, 4<<20)), "batch: 16\nepochs: 50\nearly_stop: {patience: 3, min_delta: 0.5}\n"},
		// The best state is written with the last one, when the log has later thresholds.
		postponed:      {withSeveralLabels(t, digits), "batch: 8\nepochs: 4\nthresholds: best\nstages: [{freeze: backbone, lr_factor: 100}]\ncheckpoint: {best: loss}\n"},
		"rare classes": {digits, "batch: 8\nepochs: 4\nsampling: balanced\nclass_weights: balanced\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			set, err := j.set.WithValidation(t.Context(), job.ValidationUnit/4, nil)
			if err != nil {
				t.Fatal(err)
			}
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 16})
			id := c.Submit(clustertest.OnWorkers(2, measuredJob+j.keys), set)
			c.WaitStep(id, 26) // the first evaluation is done
			c.Kill(c.Leader())
			done := c.WaitDone(id)
			alone := clustertest.Start(t, clustertest.Config{Workers: 1})
			want := alone.WaitDone(alone.Submit(measuredJob+j.keys, set))
			if done.Digest != want.Digest || !proto.Equal(done.Best, want.Best) || !proto.Equal(done.TestMeasured, want.TestMeasured) {
				t.Errorf("with faults:\n%v\nin one process:\n%v", done, want)
			}
			rows := c.Rows(id)
			same := func(a, b *api.LedgerRow) bool {
				return proto.Equal(a.Measured, b.Measured) && a.Evaluation == (a.Measured != nil)
			}
			if !slices.EqualFunc(rows, alone.Rows(want.Job), same) {
				t.Fatal("the ledgers have other metrics")
			}
			checkModels(t, c, done, want, rows)
			if name == postponed && done.Best.Step == done.CheckpointStep {
				t.Error("the best state is the last one, so the test does not tell their thresholds apart")
			}
			test, validation := rows[len(rows)-1].Measured.Thresholds, rows[len(rows)-2].Measured.Thresholds
			chosen := slices.ContainsFunc(test, func(v float32) bool { return math.Float32bits(v)&0xffff != 0 })
			if several := set.Manifest.Target == job.TargetSeveral; !slices.Equal(test, validation) || chosen != several || done.StoppedEarly != (several && name != postponed) {
				t.Errorf("the test has thresholds %v, the last validation %v; stopped early: %v", test, validation, done.StoppedEarly)
			}
		})
	}
}

// checkModels requires the files of want, and in each the thresholds of its own state's validation.
func checkModels(t *testing.T, c *clustertest.Cluster, done, want *api.JobStatus, rows []*api.LedgerRow) {
	ctx, _ := testenv.PatientContext(t)
	for best, download := range map[bool]func(context.Context, string, string) (*api.JobStatus, error){false: c.Client.Model, true: c.Client.BestModel} {
		step, sha := done.Checkpoint(best)
		if _, alone := want.Checkpoint(best); sha != alone {
			t.Errorf("the file of step %d has SHA-256 %s, in one process %s", step, sha, alone)
		}
		path := filepath.Join(t.TempDir(), "model.safetensors")
		_, err := download(ctx, done.Job, path)
		c.Must(err, "download step %d", step)
		about, err := checkpoint.About(path)
		c.Must(err, "read step %d", step)
		if card := about.Card; card == nil || len(card.Classes) != 10 || card.Input.Figure.Box != 0 || !slices.Equal(card.Thresholds, rows[step-1].Measured.Thresholds) {
			t.Errorf("step %d has the card %+v, and its validation %v", step, card, rows[step-1].Measured)
		}
	}
}
