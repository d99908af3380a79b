package cluster

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/models"
)

// TestResolveLimits: a job at the limits is accepted or rejected with its layer, the limit and a
// remedy. Neither takes much memory, so that no job file can exhaust a coordinator's.
func TestResolveLimits(t *testing.T) {
	const head = ", {type: gap}, {type: linear, out: 10}"
	many := func(layer string) string { return strings.Repeat(", "+layer, 20) }
	for _, c := range []struct{ layers, more, want string }{
		{"{type: conv, out: 65536, kernel: 1}", "input: {resize: 64}", "layer 0 (Conv 65536, kernel 1×1), input 1×64×64: its output has 65536×64×64 values, the limit is 134217728: take fewer channels"},
		{"{type: widen, out: 9}, {type: conv, out: 1, kernel: 1, padding: 4096}", "", "layer 1 (Conv 1, kernel 1×1, padding 4096), input 9×28×28: its input with the padding has 9×8220×8220 values, the limit is 134217728: take smaller images"},
		{"{type: widen, out: 4096}, {type: conv, out: 4096, kernel: 28}", "", "its tensor of weights has 4096×4096×28×28 values, the limit is 2147483647: take fewer channels"},
		{"{type: widen, out: 4096}, {type: flatten}, {type: linear, out: 4096}", "", "layer 2 (Linear 4096), input 3211264×1×1: its tensor of weights has 4096×3211264 values, the limit is 2147483647: take fewer outputs"},
		{"{type: widen, out: 65536}, {type: maxpool, kernel: 2}", "input: {resize: 4096}", "layer 1 (MaxPool 2×2), input 65536×4096×4096: its input with the padding has 65536×4096×4096 values, the limit is 2147483647"},
		{"{type: widen, out: 8}, {type: dropout, rate: 0.5}", "input: {resize: 4096}", "layer 1 (Dropout 0.5), input 8×4096×4096: the dropout layers up to this one have 134217728 values, the limit is 134217720: put them"},
		{"{type: widen, out: 127}", "input: {resize: 4096}\nbatch: 2147483647", "batch 2147483647: no machine has the memory"},
		{"{type: conv, out: 64, kernel: 3, padding: 1}, {type: conv, out: 64, kernel: 3, padding: 1}", "input: {resize: 1024}", ""},
		{"{type: maxpool, kernel: 4096}", "input: {resize: 4096}", ""},
		{"{type: conv, out: 100, kernel: 4096, stride: 4096}, {type: relu}", "input: {resize: 4096, pad: 1}", ""},
		{"{type: relu}" + many("{type: conv, out: 1, kernel: 1, stride: 4096, padding: 4096}"), "", ""},
		{"{type: widen, out: 65536}" + many("{type: conv, out: 65536, kernel: 1, groups: 32768}"), "", ""},
		{"{type: widen, out: 65536}, {type: conv, out: 65536, kernel: 3, groups: 65536}", "", ""},
		{"{type: conv, out: 9, kernel: 4096, padding: 2048, table: XXXXXXXXX}", "", ""},
		{"{type: widen, out: 16}, {type: conv, out: 16, kernel: 3}", "batch: 2147483647\nmicro_batches: 1", ""},
	} {
		digits := core.Digits().Manifest
		var need models.Need
		var err error
		taken := testenv.AllocatedBytes(func() {
			f, invalid := job.Parse(fmt.Appendf(nil, "model: {layers: [%s]}\ndata: digits\n%s", c.layers+head, c.more), "job.yaml")
			if invalid != nil {
				t.Fatal(invalid)
			}
			var r job.Recipe
			if _, r, err = resolve.Job(f, digits); err == nil {
				need, err = models.NeedOf(r)
			}
		})
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) || err == nil && need.Worker < models.ProcessBytes {
			t.Errorf("%.100s: %v and a need of %d bytes, want %q", c.layers, err, need.Worker, c.want)
		}
		if taken>>20 > 32 {
			t.Errorf("%.100s: the check takes %d MiB", c.layers, taken>>20)
		}
	}
}
