package inspect

import (
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

const floatBytes = 4

// footprint is the memory of a trained network that computes, in bytes.
type footprint struct {
	fixed   int64 // the state, and the weights in the kernels' order
	example int64 // of each example in a pass: input, activations and scores
}

func footprintOf(net *nn.Net, r job.Recipe) footprint {
	one, two := net.Memory(1, 1), net.Memory(2, 1)
	vectors := 1 + len(optim.RuleOf(r.Optimizer).Slots())
	return footprint{
		fixed:   int64(vectors*one.Parameters + one.Packed),
		example: int64(two.Activations-one.Activations) + floatBytes*int64(net.Input().Len()+2*net.Classes()),
	}
}

// Afford returns an error if work on the network does not fit into memory. bytes is what the work
// needs besides the network itself.
func (t *Trained) Afford(work string, bytes int64, remedy string) error {
	return host.Afford(work, t.footprint.fixed+t.footprint.example+bytes, remedy)
}

// perPass returns how many of n examples to compute together: they get a quarter of the
// memory that the network leaves.
func (t *Trained) perPass(n int) int {
	const examples, bytes = 512, 256 << 20 // more are not faster
	spare := min(bytes, (host.Memory()-t.footprint.fixed)/4)
	return max(1, min(n, examples, int(spare/t.footprint.example)))
}
