package job

import (
	"math"
	"strconv"
	"strings"

	"convoy/internal/zoo"
)

// These are the sizes of Default.
const defaultEpochs, defaultBatch, defaultMicroBatches = 3, 256, 8

// Default returns a file that lacks only the model and the data. In a parsed file, Resolve replaces
// some of these values by those of DefaultsFor.
func Default() File {
	return File{
		Epochs: defaultEpochs, Batch: defaultBatch, MicroBatches: defaultMicroBatches, LocalSteps: 1, Seed: 1, Algorithm: AlgorithmAuto, Loss: LossAuto, Init: InitAuto,
		Input:      Input{Normalize: NormalizeAuto},
		Optimizer:  Optimizer{LR: plain.LR, DecayBiases: true},
		Schedule:   Schedule{Type: ScheduleConstant, Gamma: defaultGamma},
		Wire:       Wire{Format: WireFloat32},
		Workers:    Workers{Min: 1},
		Checkpoint: Checkpoint{Keep: 2},
	}
}

// defaultFile is Default, for comparisons. Do not change it.
var defaultFile = Default()

// Defaults holds the hyperparameters with which a network learns in the default number of
// epochs. zoo.Defaults describes the fields.
type Defaults zoo.Defaults

// plain holds the values of Default.
var plain = Defaults(zoo.PlainSGDDefaults)

// DefaultsFor returns the hyperparameters with which a named model learns a data set. It returns
// the values of Default for a list of layers, and for lenet-relu on sets like MNIST or on unknown
// data.
func DefaultsFor(model string, d Data) Defaults {
	m, ok := family(model)
	switch {
	case !ok:
		return plain
	case m.HardData != zoo.Defaults{} && d.Train > 0 && (d.Channels > 1 || batchFor(d) < defaultBatch):
		return Defaults(m.HardData)
	}
	return Defaults(m.Defaults)
}

// family finds a named model. For a narrower variant it finds the full one.
func family(model string) (zoo.Model, bool) {
	name, _, _ := strings.Cut(model, "/")
	return zoo.Find(name)
}

// batchFor returns the default batch size for a data set. Small sets get small
// batches, so that the default number of epochs has some 300 steps.
func batchFor(d Data) int {
	batch := defaultBatch
	for batch > smallestBatch && d.Train < 100*batch {
		batch /= 2
	}
	return batch
}

// MicroBatchesOf returns the default number of micro-batches, or fewer if that is needed to
// give each at least that many examples.
func MicroBatchesOf(batch, examples int) int {
	m := defaultMicroBatches
	for m > 1 && batch < m*examples {
		m /= 2
	}
	return m
}

// smallestBatch is the smallest result of batchFor.
const smallestBatch = 8

// Rate returns the learning rate for a batch size, rounded to two digits. The
// rate grows with the square root of the batch size, as the noise of the mean
// gradient falls (Krizhevsky, "One weird trick for parallelizing convolutional
// neural networks", 2014, section 5). The values of Default have the same rate
// for all batch sizes.
func (s Defaults) Rate(batch int) float32 {
	if s == plain {
		return s.LR
	}
	return twoDigits(float64(s.LR) * math.Sqrt(float64(batch)/256))
}

// twoDigits rounds to two significant digits.
func twoDigits(v float64) float32 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 1, 64), 32) // an infinity if v is too large, which Check rejects
	return float32(rounded)
}
