package job

import (
	"math"
	"strconv"
	"strings"

	"convoy/models/zoo"
)

// defaultEpochs is the number of epochs if the file gives none.
const defaultEpochs = 3

// defaultBatch is the batch size of Default.
const defaultBatch = 256

// defaultMicroBatches is the number of micro-batches of Default.
const defaultMicroBatches = 8

// Default returns a file that lacks only the model and the data. If a file
// gives no learning rate, Parse and ApplyDefaults replace some of these values by
// those of DefaultsFor.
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

// Defaults holds the hyperparameters with which a network learns in the default number of
// epochs. zoo.Defaults describes the fields.
type Defaults zoo.Defaults

// plain holds the values of Default.
var plain = Defaults(zoo.Plain)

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

// chooseDefaults gives a file without a learning rate the defaults of its
// network. The settings belong together, so a file with its own learning rate
// gets none of them. Values that the file gives stay.
func (f *File) chooseDefaults(d Data) {
	f.ResolvePretrained()
	f.defaultLR = !f.given("optimizer.lr") && f.Optimizer.LR == plain.LR
	if f.Optimizer.canonical().Type == OptimizerAdamW && !f.given("optimizer.weight_decay") {
		f.Optimizer.WeightDecay = adamWDecay
	}
	f.ApplyDefaults(d)
}

// ApplyDefaults adapts the settings to a data set, which Parse did not know yet. If
// the file gives no learning rate, ApplyDefaults chooses the optimizer, schedule and
// batch size with which the network learns this set. Values that the file gives
// stay. A file written by File.YAML gives all of them. ApplyDefaults also chooses
// the metric that compares epochs.
func (f *File) ApplyDefaults(d Data) {
	switch {
	case f.fineTunes():
		f.fineTune(d)
	case f.defaultLR:
		f.fromScratch(d)
	}
	f.chooseMetric(d)
}

// fromScratch applies the network's defaults to the keys that the file does not give.
func (f *File) fromScratch(d Data) {
	s := DefaultsFor(f.Model, d)
	if f.Weights.From != "" { // weights.Load chooses
		s.Normalize, s.Low, s.High = NormalizeAuto, 0, 0
	}
	if _, named := family(f.Model); named && d.Train > 0 && !f.given("batch") {
		f.Batch = max(batchFor(d), f.MicroBatches, 2*s.MicroBatch, f.weightedBatch(d))
	}
	if f.Sampling == SamplingBalanced && d.Train > 0 {
		choose(f, "augment", &f.Augment, f.shiftFor(d))
	}
	if s.MicroBatch > 0 && !f.given("micro_batches") {
		f.MicroBatches = max(MicroBatchesOf(f.Batch, s.MicroBatch), min(f.Wire.Unit, defaultMicroBatches))
	}
	s, f.Optimizer.LR = f.Optimizer.adapt(s, max(1, f.Batch))
	if !f.given("optimizer.momentum") {
		f.Optimizer.Momentum = s.Momentum
	}
	if !f.given("optimizer.clip_norm") {
		f.Optimizer.ClipNorm = s.ClipNorm
	}
	if !f.given("schedule") {
		f.Schedule.Type = s.Schedule
	}
	if !f.given("model.init") {
		f.Init = s.Init
	}
	if !f.given("input.normalize") && !f.given("input.low") && !f.given("input.high") {
		f.Input.Normalize, f.Input.Low, f.Input.High = s.Normalize, s.Low, s.High
	}
}

// given reports whether the file or an override sets a key or a key below it.
func (f *File) given(key string) bool {
	for at := range f.origin.at {
		if at == key || strings.HasPrefix(at, key+".") {
			return true
		}
	}
	return false
}

// DefaultOverrides returns the overrides, KEY=VALUE, that would change a recipe's
// settings to the defaults of its network. It returns none if the recipe has them
// already, or if the job starts from another job or from pretrained weights.
func (r Recipe) DefaultOverrides() []string {
	if r.Stored() != (Start{}) {
		return nil
	}
	s, lr := r.Optimizer.adapt(DefaultsFor(r.Model, r.Data), r.Batch)
	var sets []string
	set := func(differs bool, key, value string) {
		if differs {
			sets = append(sets, key+"="+value)
		}
	}
	init := r.Init
	if init == "" {
		init = InitAuto
	}
	o := r.Optimizer
	set(o.LR != lr, "optimizer.lr", short(lr))
	set(o.Momentum != s.Momentum, "optimizer.momentum", short(s.Momentum))
	set(o.Nesterov && s.Momentum == 0, "optimizer.nesterov", "false")
	set(o.ClipNorm != s.ClipNorm, "optimizer.clip_norm", short(s.ClipNorm))
	set(r.Schedule.Type != s.Schedule || r.Schedule.ScaleBatch != 0, "schedule", s.Schedule)
	set(init != s.Init, "model.init", s.Init)
	otherwise := r.Input.Normalize == NormalizeAuto && s.Normalize != NormalizeAuto
	set(otherwise, "input.normalize", s.Normalize)
	set(otherwise && s.Low != 0, "input.low", short(s.Low))
	set(otherwise && s.High != 0, "input.high", short(s.High))
	return sets
}
