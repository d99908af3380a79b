package models

import (
	"math/bits"

	"convoy/data/builtin"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

const floatBytes = 4

// sizes are the bytes of the things that a job's processes hold. All estimates of memory are
// made from them.
type sizes struct {
	net    *nn.Net
	recipe job.Recipe

	state    int64
	gradient int64 // of a whole batch
	partial  int64 // the sums of a node; the rows of all nodes together are those of a gradient
	products int64 // of a gradient's factors, if they are worth keeping
	matrices int64 // the work space of a thread for Muon's update
	blocks   int   // the most nodes of a step
	levels   int   // of the tree above them

	thrifty int   // the micro-batches at a time with which a worker needs least
	least   int64 // computing(thrifty)
}

func sizesOf(net *nn.Net, r job.Recipe) sizes {
	net = forAllStages(net, r.Stages)
	form := r.Form(net.Layout())
	r.MicroBatches = max(1, r.MicroBatches)
	s := sizes{
		net: net, recipe: r, blocks: max(1, r.MicroBatches/r.Unit()),
		state:    floatBytes * stateFloats(form, r),
		gradient: floatBytes * int64(form.Len(r.Batch)), partial: floatBytes * int64(form.Sums),
		products: floatBytes * int64(optim.KeptFloats(optim.RuleFor(r), form, r.Batch)),
	}
	_, scratch := optim.MatrixCost(optim.RuleOf(r.Optimizer), net.Layout())
	s.matrices = floatBytes * int64(scratch)
	s.levels = bits.Len(uint(s.blocks)) - 1
	// Narrow nodes have fewer activations, but each keeps its result until the step ends.
	for width := r.MicroBatches; width >= min(r.Unit(), r.MicroBatches); width /= 2 {
		if bytes := s.computing(width); s.thrifty == 0 || bytes < s.least {
			s.thrifty, s.least = width, bytes
		}
	}
	return s
}

func (s sizes) need() Need {
	nodes, fetched := s.recipe.MicroBatches/s.thrifty, 2*s.shard()
	n := Need{
		// The state, a copy that is being written or sent, and part of the next copy. A
		// gradient that arrives, one that is applied, and one that is kept for others, and the products
		// of its factors. Two threads' work space for Muon.
		// The copies of a shard that is uploaded. An evaluation's answers: in partials, joined, and
		// repeated by a second worker.
		Coordinator: ProcessBytes + s.state*9/4 + 3*s.gradient + s.products + 2*s.matrices + 5*s.shard() + 3*s.answers(),
		FirstWorker: int64(nodes-1) * s.partial,
		// Each cut between two shares makes up to one more node on each level. A worker may also
		// repeat a node of another, and fetch a shard.
		EachWorker: int64(max(1, s.levels))*s.partial + fetched,
		AllWorkers: int64(2*s.blocks-nodes)*s.partial + int64(s.blocks)*fetched,
		Company:    s.company(),
	}
	n.Data, n.Set = s.data()
	n.Worker = ProcessBytes + s.least + n.Company + n.Data + 2*s.answers() + s.balance() + s.teacher()
	return n
}

// answers is the size of the largest evaluation's answers. A worker also holds them as messages.
func (s sizes) answers() int64 {
	d := s.recipe.Data
	return floatBytes * int64(d.Answers().Row()) * int64(max(d.Val, d.Test))
}

// balance is about what a worker needs for the labels of all training examples, and for the lists of
// each class's examples.
func (s sizes) balance() int64 {
	if !s.recipe.SamplesClasses() && s.recipe.ClassWeights.IsZero() && s.recipe.Criterion.Reduction != job.ReductionWeighted {
		return 0
	}
	return 16 * int64(s.recipe.Data.Train)
}

// backlog is the size of the states that wait while a checkpoint is written: up to two, since no
// step waits for a disk. There are none if the arithmetic between two checkpoints takes longer
// than writing one, with 200·10⁹ multiply-adds and 100 MB a second.
func (s sizes) backlog(every int) int64 {
	r := s.recipe
	epoch := int64(r.Sequence().Train)
	between := epoch // examples
	if every > 0 {
		between = max(1, int64(every)*int64(r.Batch))
	}
	if 3*float64(between)*float64(s.net.MACs()) > 2000*float64(s.state) {
		return 0
	}
	later := (int64(r.Epochs)*epoch - 1) / max(1, between)
	return min(2, max(0, later)) * s.state
}

// computing is what a worker needs to compute a whole batch by itself, some micro-batches at a
// time.
func (s sizes) computing(width int) int64 {
	results := s.gradient + int64(s.recipe.MicroBatches/width-1)*s.partial
	if s.recipe.Simulated() > 0 {
		return s.state + s.gradient + results
	}
	examples := s.examples(width)
	m := s.net.Memory(examples, s.atOnce(width))
	next := int64(examples) * s.input() // prepared meanwhile
	// A fifth more covers the work space of two threads, an evaluation of a quarter as many
	// examples, and garbage.
	return (s.state+s.replica(width)+s.gradient+int64(m.Packed+m.Activations+m.Gradients))/5*6 + results + next
}

// atOnce is how many of a node's micro-batches pass the network together. Replicas take turns.
func (s sizes) atOnce(width int) int {
	if s.recipe.Local() {
		return 1
	}
	return width
}

// replica is what the local steps of some micro-batches need: a copy of the parameters, the slots
// of its optimizer, and a change for each level of their tree.
func (s sizes) replica(width int) int64 {
	if !s.recipe.Local() {
		return 0
	}
	vectors := len(optim.ReplicaRule(s.recipe).Slots()) + bits.Len(uint(width)) - 1
	return floatBytes*int64(s.net.NumParams()) + int64(vectors)*s.partial
}

// company is what a worker needs because others work too: the nodes of an uneven share, the
// addends of the chunks that it owns, and gradients that are ahead of it.
func (s sizes) company() int64 {
	nodes := s.recipe.MicroBatches / s.thrifty
	uneven, addends := max(0, s.levels-nodes), min(s.blocks, nodes+s.levels)/2
	return int64(uneven+addends)*s.partial + leastAhead*s.gradient
}

// examples is the number of examples that a node of some micro-batches computes at a time.
func (s sizes) examples(width int) int {
	return max(1, (s.recipe.Batch*s.atOnce(width)+s.recipe.MicroBatches-1)/s.recipe.MicroBatches)
}

func (s sizes) input() int64 { return floatBytes * int64(s.net.Input().Len()) }

// workSpace is about what a thread needs. Most of it is for partial sums of a convolution's
// weights: measured are 39 MiB for vgg11, 28 for resnet18, 11 for alexnet and 0.7 for resnet20.
func (s sizes) workSpace() int64 {
	largest := 0
	for _, t := range s.net.Layout() {
		if len(t.Dims) == 4 {
			largest = max(largest, t.Len())
		}
	}
	for _, l := range s.net.Layers() {
		if l.Conv != nil && l.Conv.KH == 1 { // its weights may be a matrix
			largest = max(largest, l.Conv.Weights())
		}
	}
	return 2<<20 + 4*floatBytes*int64(largest) + s.matrices
}

// evaluated is what an evaluation needs for each example that it holds: the activations, two
// more blocks of inputs, and the mean of the outputs over the views.
func (s sizes) evaluated() int64 {
	one, two := s.net.Memory(1, 1), s.net.Memory(2, 1)
	return int64(two.Activations-one.Activations) + 2*s.input() + floatBytes*int64(s.net.Classes())
}

// These describe how package data stores a set.
const (
	shardBytes  = 4_000_000 // unless one image is larger
	labelBytes  = 2
	indexBytes  = 8 // of each example of a set that is not held whole
	offsetBytes = 4 // more, for a photo
)

func (s sizes) image() int64 {
	d := s.recipe.Data
	return int64(d.Channels)*int64(d.Height)*int64(d.Width) + labelBytes
}

func (s sizes) set() int64 { return s.setExamples() * s.image() }

func (s sizes) setExamples() int64 {
	return int64(s.recipe.Data.Train) + int64(s.recipe.Data.Val) + int64(s.recipe.Data.Test)
}

// shard is the size of the largest shard that travels.
func (s sizes) shard() int64 {
	if s.recipe.Data.Name == builtin.Name {
		return 0
	}
	return min(s.set(), max(shardBytes, s.image()))
}

// data returns what a worker needs for the data set: at least, and to hold all of it. Both
// include two shards on their way.
func (s sizes) data() (least, whole int64) {
	switch drawn := s.recipe.Data.Name == builtin.Name; {
	case drawn && s.recipe.Simulated() > 0:
		return 0, 0
	case drawn: // once, and kept
		return s.set(), s.set()
	}
	whole = s.set()/8*9 + 2*s.shard() // the collector lets a tenth of garbage pile up
	index := int64(indexBytes)
	if s.recipe.Data.Photos != (job.Reduction{}) {
		index += offsetBytes
	}
	return min(whole, s.setExamples()*index+4*s.shard()), whole
}
