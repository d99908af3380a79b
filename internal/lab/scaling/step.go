package scaling

import (
	"slices"

	"convoy/data"
	"convoy/gradient"
	"convoy/internal/lab/local/hosts"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// Adder says who added the sums of the measured steps.
type Adder string

// The adders.
const (
	ByLeader  Adder = "leader"
	ByWorkers Adder = "workers"
	ByBoth    Adder = "both" // in turn; the bytes needed are those of ByWorkers
)

// Network is a model for the images of Job, with the format of its gradients.
type Network struct {
	layout     []gradient.Tensor
	floatBytes int
}

// NewNetwork returns the network of a model. wire is as in Options.
func NewNetwork(model, wire string) (Network, error) {
	m, err := models.Lookup(model)
	if err != nil {
		return Network{}, err
	}
	digits := data.Digits().Manifest
	net, err := m.Build(digits.Classes, nn.Shape{C: digits.Channels, H: m.Input.H, W: m.Input.W}, nn.Options{})
	if err != nil {
		return Network{}, err
	}
	n := Network{layout: net.Layout(), floatBytes: 4}
	if wire == job.WireBFloat16 {
		n.floatBytes = 2
	}
	return n, nil
}

// Step is a training step on a cluster. Its workers share the batch evenly, and use the
// coordinators' NATS servers in turn.
type Step struct {
	form                *gradient.Form
	floatBytes          int
	replicas, workers   int
	batch, microBatches int
	leader              int  // among the replicas
	allReduce           bool // workers add the sums
}

// StepOf returns the step of a point.
func (n Network) StepOf(p Point) Step {
	form := job.Recipe{Batch: p.Batch}.WithFactors(n.layout).Form(n.layout)
	return Step{
		form: form, floatBytes: n.floatBytes, replicas: p.Replicas, workers: p.Workers,
		batch: p.Batch, microBatches: p.MicroBatches, allReduce: p.AddedBy == ByWorkers || p.AddedBy == ByBoth,
	}
}

// bytes is the size of a gradient over some examples.
func (s Step) bytes(examples int) float64 { return float64(s.floatBytes * s.form.Len(examples)) }

// needed returns the bytes that all links send together if everything is sent once, and those
// of the busiest link in its busier direction.
func (s Step) needed() (all, busiest float64) {
	processes := s.replicas + s.workers // numbered in this order
	in, out := make([]float64, processes), make([]float64, processes)
	send := func(from, to int, bytes float64) {
		if from != to {
			out[from] += bytes
			in[to] += bytes
			all += bytes
		}
	}
	if s.allReduce {
		s.sendAmongWorkers(send)
	} else {
		s.sendThroughLeader(send)
	}
	return all, max(slices.Max(in), slices.Max(out))
}

// sendThroughLeader sends the partials to the leader, and the gradient to every process. Both
// pass the worker's NATS server, which gets the gradient once.
func (s Step) sendThroughLeader(send func(from, to int, bytes float64)) {
	for r := range s.replicas {
		send(s.leader, r, s.bytes(s.batch))
	}
	for w := range s.workers {
		sums, rows := s.partials(w)
		self, server := s.replicas+w, w%s.replicas
		send(self, server, sums+rows)
		send(server, s.leader, sums+rows)
		send(server, self, s.bytes(s.batch))
	}
}

// sendAmongWorkers sends each owner its share of the sums, and the means and rows to every
// process.
func (s Step) sendAmongWorkers(send func(from, to int, bytes float64)) {
	owners := float64(s.workers)
	for w := range s.workers {
		sums, rows := s.partials(w)
		for owner := range s.workers {
			send(s.replicas+w, s.replicas+owner, sums/owners)
		}
		for to := range s.replicas + s.workers {
			send(s.replicas+w, to, s.bytes(0)/owners+rows)
		}
	}
}

// partials returns the bytes of the sums and of the rows in all nodes of a worker.
func (s Step) partials(worker int) (sums, rows float64) {
	low, high := worker*s.microBatches/s.workers, (worker+1)*s.microBatches/s.workers
	share := float64(high-low) / float64(s.microBatches)
	return float64(len(tree.Cover(low, high))) * s.bytes(0), share * (s.bytes(s.batch) - s.bytes(0))
}

// linkSeconds is the time that the busiest link needs.
func (s Step) linkSeconds(link hosts.Rate) float64 {
	_, busiest := s.needed()
	return 8 * busiest / float64(link)
}
