package runs

import (
	"slices"
	"testing"

	"convoy/api"
	"convoy/job"
)

// TestKeptSteps: the checkpoints that a cluster keeps follow from the job file.
func TestKeptSteps(t *testing.T) {
	recipe := job.Recipe{Data: job.Data{Train: 70, Test: 30}, Epochs: 4, Batch: 16, MicroBatches: 8} // 6 steps an epoch
	for _, c := range []struct {
		newest uint64
		file   string
		want   []int
	}{
		{0, "model: lenet\ndata: digits\n", nil},
		{18, "model: lenet\ndata: digits\n", []int{18, 12}},
		{6, "model: lenet\ndata: digits\n", []int{6}},
		{19, "model: lenet\ndata: digits\ncheckpoint: {every: 2, keep: 4}\n", []int{19, 16, 14, 11}},
		{18, "from another release: true\n", []int{18, 12}},
	} {
		got := keptSteps(&api.JobStatus{CheckpointStep: c.newest, JobFile: c.file}, recipe)
		if !slices.Equal(got, c.want) {
			t.Errorf("newest %d of %q: %v, want %v", c.newest, c.file, got, c.want)
		}
	}
}
