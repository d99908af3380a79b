package weights_test

import (
	"strings"
	"testing"

	"convoy/nn"
	"convoy/weights"
)

func TestTensors(t *testing.T) {
	const classes = 4
	conv, pool, linear := nn.Conv{Out: classes, Kernel: 1}, nn.GlobalAvgPool{}, nn.Linear{Out: classes}
	wide, auxiliary := nn.Conv{Out: 8, Kernel: 1}, nn.Auxiliary{Weight: 0.3, Chain: nn.Chain{pool, linear, linear}}
	for _, c := range []struct {
		layers nn.Chain
		want   string
	}{
		{nn.Chain{conv, pool, linear, linear}, "3.weight 3.bias"},
		{nn.Chain{wide, conv, nn.BatchNorm{}, pool}, "1.weight 1.bias 2.weight 2.bias 2.running_mean 2.running_var"},
		{nn.Chain{wide, auxiliary, wide, auxiliary, pool, linear}, "5.weight 5.bias 1.2.weight 1.2.bias 3.2.weight 3.2.bias"},
		{nn.Chain{conv, conv, pool}, ""},
		{nn.Chain{wide, nn.Conv{Out: classes, Kernel: 1, Groups: 2}, pool}, ""},
		{nn.Chain{nn.Conv{Out: 1, Kernel: 1}, nn.Flatten{}}, ""},
	} {
		net, err := nn.Build(c.layers, nn.Shape{C: 1, H: 2, W: 2}, nn.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(weights.ClassTensors(net), " "); got != c.want {
			t.Errorf("%v: %q, want %q", c.layers, got, c.want)
		}
	}
}
