package weights

import (
	"testing"

	"convoy/job"
	"convoy/nn"
)

// Both convolutions have one shape, and timm's names sort in the wrong order.
func TestSqueezeExciteTakesBothNames(t *testing.T) {
	model := nn.Chain{conv, nn.SqueezeExcite{Hidden: 4}, nn.Linear{Out: 2}}
	for _, layers := range []string{"0=F 1.fc2=C 1.fc1=C 2=2x4", "0=F 1.conv_expand=C 1.conv_reduce=C 2=2x4"} {
		if got, want := fitted(t, model, source(t, layers), job.Weights{}), "[1 3 2 4] ."; got != want {
			t.Errorf("%s: %s, want %s", layers, got, want)
		}
	}
}
