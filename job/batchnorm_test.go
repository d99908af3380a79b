package job

import (
	"strings"
	"testing"
)

func TestSmallMicroBatchesAreAvoidedOrReported(t *testing.T) {
	for _, c := range []struct {
		file         string
		microBatches int
		remedy       string
	}{
		{"model: resnet20", 8, ""},
		{"model: resnet20\nbatch: 32", 2, ""},
		{"model: resnet20\nbatch: 32\nmicro_batches: 8", 8, "micro_batches: 4 or batch: 64"},
		{"model: resnet20\nbatch: 4\nstages: [{epochs: 1, freeze: backbone}, {statistics: given}]", 1, ""},
		{"model: resnet20\nbatch: 4\nstages: [{epochs: 1, statistics: given}, {statistics: batch}]", 1, "batch: 8"},
		{"model: vgg11-bn/4\nbatch: 4", 1, "batch: 8"},
		{"model: vgg11/4\nbatch: 4", 8, ""},
		{"model: {layers: [{type: residual, layers: [{type: batchnorm}]}]}\nbatch: 63", 8, "micro_batches: 4 or batch: 64"},
		{"model: {layers: [{type: residual, layers: [{type: groupnorm, groups: 1}]}]}\nbatch: 8", 8, ""},
	} {
		f, err := Parse([]byte("data: digits\n"+c.file), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		f = forData(f, Data{})
		if _, remedy, _ := strings.Cut(strings.Join(warningsOf(f, 1), ""), ": set "); remedy != c.remedy || f.MicroBatches != c.microBatches {
			t.Errorf("%q: %d micro-batches and the remedy %q, want %d and %q", c.file, f.MicroBatches, remedy, c.microBatches, c.remedy)
		}
	}
}
