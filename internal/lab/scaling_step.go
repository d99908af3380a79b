package lab

import (
	"slices"
	"strconv"

	"convoy/gradient"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lab/local"
	"convoy/job"
	"convoy/models"
	"convoy/ps/division"
)

// Adder says how the gradients of the measured steps were reduced: by the
// leader or by all-reduce.
type Adder string

// The adders.
const (
	ByLeader  Adder = "leader"
	ByWorkers Adder = "workers"
	ByBoth    Adder = "both" // in turn; the bytes needed are those of ByWorkers
)

// Network is a recipe with the layout of its gradients.
type Network struct {
	recipe job.Recipe
	layout []gradient.Tensor
}

// networkOf returns the network of a recipe in its last stage.
func networkOf(r job.Recipe) (Network, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return Network{}, err
	}
	layout, err := r.LastStage().Layout(net.Layout())
	return Network{r, layout}, err
}

// ClusterStep is a training step on a cluster. Its workers share the batch evenly, and use the
// coordinators' NATS servers in turn.
type ClusterStep struct {
	form                *gradient.Form
	floatBytes          int
	replicas, workers   int
	batch, microBatches int
	leader              int  // among the replicas
	allReduce           bool // the workers reduce the gradients, not the leader
}

// StepOf returns the step of a point.
func (n Network) StepOf(p ScalingPoint) ClusterStep {
	r := n.recipe
	r.Batch = p.Batch
	return ClusterStep{
		form: r.WithFactors(n.layout).Form(n.layout), floatBytes: steptime.WireBytesPerFloat(r.BFloat16()), replicas: p.Replicas, workers: p.Workers,
		batch: p.Batch, microBatches: p.MicroBatches, allReduce: p.AddedBy == ByWorkers || p.AddedBy == ByBoth,
	}
}

// bytes is the size of a gradient over some examples.
func (s ClusterStep) bytes(examples int) float64 { return float64(s.floatBytes * s.form.Len(examples)) }

// needed returns the bytes that all links send together if everything is sent once, and those
// of the busiest link in its busier direction.
func (s ClusterStep) needed() (all, busiest float64) {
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
func (s ClusterStep) sendThroughLeader(send func(from, to int, bytes float64)) {
	for r := range s.replicas {
		send(s.leader, r, s.bytes(s.batch))
	}
	for w, load := range s.loads() {
		sums, rows := s.partials(load)
		self, server := s.replicas+w, w%s.replicas
		send(self, server, sums+rows)
		send(server, s.leader, sums+rows)
		if s.workers > 1 { // else it has the gradient itself
			send(server, self, s.bytes(s.batch))
		}
	}
}

// sendAmongWorkers sends each owner its share of the sums, and the means and rows to every
// process.
func (s ClusterStep) sendAmongWorkers(send func(from, to int, bytes float64)) {
	loads := s.loads()
	parts := division.ChunkOwnerFractions(division.ChunkOwnerWeights(loads, s.replicas+s.workers-1), s.workers)
	for w, load := range loads {
		sums, rows := s.partials(load)
		for owner, part := range parts {
			send(s.replicas+w, s.replicas+owner, float64(sums*part))
		}
		for to := range s.replicas + s.workers {
			send(s.replicas+w, to, float64(s.bytes(0)*parts[w])+rows)
		}
	}
}

// loads returns what each worker computes under the leader's plan for equally fast workers.
func (s ClusterStep) loads() []division.LinkLoad {
	workers, loads := make([]division.Worker, s.workers), make([]division.LinkLoad, s.workers)
	for w := range workers {
		workers[w].ID = strconv.Itoa(w)
	}
	rows := (s.bytes(s.batch) - s.bytes(0)) / s.bytes(0)
	for w, share := range (division.StepCostModel{MicroBatchCount: s.microBatches, MinMicroBatchesPerBlock: 1}).EvenPlan(workers) {
		loads[w] = division.LinkLoad{PartialGradientCount: len(share.Blocks), GradientFactorsToDenseRatio: rows * float64(share.MicroBatchCount()) / float64(s.microBatches)}
	}
	return loads
}

// partials returns the bytes of the sums and of the rows in all nodes of a worker.
func (s ClusterStep) partials(load division.LinkLoad) (sums, rows float64) {
	return float64(float64(load.PartialGradientCount) * s.bytes(0)), float64(load.GradientFactorsToDenseRatio * s.bytes(0))
}

// linkSeconds is the time that the busiest link needs.
func (s ClusterStep) linkSeconds(link local.Bandwidth) float64 {
	_, busiest := s.needed()
	return steptime.TransferSeconds(busiest, float64(link))
}
