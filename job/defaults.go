package job

import (
	"math"
	"strconv"
	"strings"
)

// defaultEpochs is the number of epochs if the file gives none.
const defaultEpochs = 3

// defaultLR is the learning rate of Default.
const defaultLR = 0.2

// defaultBatch is the batch size of Default.
const defaultBatch = 256

// defaultMicroBatches is the number of micro-batches of Default.
const defaultMicroBatches = 8

// Default returns a file that lacks only the model and the data. If a file
// gives no learning rate, Parse and ApplyDefaults replace some of these values by
// those of DefaultsFor.
func Default() File {
	return File{
		Epochs: defaultEpochs, Batch: defaultBatch, MicroBatches: defaultMicroBatches, Seed: 1, Algorithm: AlgorithmAuto, Loss: LossAuto, Init: InitAuto,
		Input:      Input{Normalize: NormalizeAuto},
		Optimizer:  Optimizer{LR: defaultLR, DecayBiases: true},
		Schedule:   Schedule{Type: ScheduleConstant, Gamma: defaultGamma},
		Wire:       Wire{Format: WireFloat32},
		Workers:    Workers{Min: 1},
		Checkpoint: Checkpoint{Keep: 2},
	}
}

// Defaults holds the settings with which a network learns in the default number
// of epochs.
type Defaults struct {
	LR         float32 // for a batch of 256
	Momentum   float32
	ClipNorm   float32
	Schedule   string // a type without further keys
	Init       string
	Normalize  string
	Low, High  float32 // with NormalizeRange
	MicroBatch int     // the examples that a micro-batch should have at least; 0 if any number will do
}

// released holds the values of Default.
var released = Defaults{LR: defaultLR, Schedule: ScheduleConstant, Init: InitAuto, Normalize: NormalizeAuto}

// balanced returns the settings for a network that starts with InitBalanced.
func balanced(lr float32) Defaults {
	return Defaults{LR: lr, Momentum: 0.9, ClipNorm: 1, Schedule: ScheduleCosine, Init: InitBalanced, Normalize: NormalizeSet}
}

// normalised returns the settings for a network with batch normalisation. The
// deepest ones start with large gradients, and hardly learn if these are clipped much.
func normalised(lr, clip float32) Defaults {
	return Defaults{LR: lr, Momentum: 0.9, ClipNorm: clip, Schedule: ScheduleCosine, Init: InitAuto, Normalize: NormalizeSet, MicroBatch: 16}
}

// penalties holds the settings for a network whose outputs are penalties, not
// logits.
var penalties = Defaults{LR: 0.016, Momentum: 0.9, ClipNorm: 30, Schedule: ScheduleCosine, Init: InitAuto, Normalize: NormalizeSet}

// pictures holds the settings for lenet-relu on all data sets except large sets
// of grey figures. It normalises to a range, which works as well as the data
// set's mean and deviation and lets the model run without the data set.
var pictures = Defaults{LR: 0.12, Momentum: 0.9, ClipNorm: 1, Schedule: ScheduleCosine, Init: InitAuto, Normalize: NormalizeRange, Low: -2, High: 2}

// suited holds the settings for every named model. A narrower variant uses
// those of its model.
var suited = map[string]Defaults{
	"lenet":        balanced(0.1),
	"lenet-relu":   released,
	"lenet5":       penalties,
	"lenet5-codes": penalties,
	"alexnet":      balanced(0.02),
	"alexnet-2012": balanced(0.02),
	"vgg11":        balanced(0.02),
	"vgg13":        balanced(0.02),
	"vgg16":        balanced(0.02),
	"vgg19":        balanced(0.02),
	"nin":          balanced(0.01),
	"googlenet":    balanced(0.02),
	"lenet-bn":     normalised(0.5, 2),
	"vgg11-bn":     normalised(0.1, 2),
	"vgg13-bn":     normalised(0.1, 2),
	"vgg16-bn":     normalised(0.1, 2),
	"vgg19-bn":     normalised(0.1, 2),
	"resnet18":     normalised(0.2, 2),
	"resnet34":     normalised(0.2, 2),
	"resnet50":     normalised(0.05, 20),
	"resnet20":     normalised(0.2, 2),
	"resnet32":     normalised(0.2, 2),
	"resnet56":     normalised(0.2, 2),
	"resnet18-d2l": normalised(0.2, 2),
	"densenet121":  normalised(0.1, 20),
	"densenet-d2l": normalised(0.2, 2),
	"mobilenet-v2": normalised(0.1, 20),
}

// DefaultsFor returns the settings with which a named model learns a data set. It
// returns the values of Default for a list of layers, and for lenet-relu on
// sets like MNIST or on unknown data.
func DefaultsFor(model string, d Data) Defaults {
	s, ok := suited[family(model)]
	switch {
	case !ok:
		return released
	case s == released && d.Train > 0 && (d.Channels > 1 || batchFor(d) < defaultBatch):
		return pictures
	}
	return s
}

// family returns a model's name without the divisor of a narrower variant.
func family(model string) string {
	name, _, _ := strings.Cut(model, "/")
	return name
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
// give each at least so many examples.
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
	if s == released {
		return s.LR
	}
	text := strconv.FormatFloat(float64(s.LR)*math.Sqrt(float64(batch)/256), 'e', 1, 64)
	rate, err := strconv.ParseFloat(text, 32)
	if err != nil {
		panic(err) // no batch is so large
	}
	return float32(rate)
}

// suitModel gives a file without a learning rate the settings that suit its
// network. The settings belong together, so a file with its own learning rate
// gets none of them. Values that the file gives stay.
func (f *File) suitModel(d Data) {
	f.suited = !f.given("optimizer.lr") && f.Optimizer.LR == defaultLR
	if f.Optimizer.canonical().Type == OptimizerAdamW && !f.given("optimizer.weight_decay") {
		f.Optimizer.WeightDecay = adamWDecay
	}
	f.ApplyDefaults(d)
}

// ApplyDefaults adapts the settings to a data set, which Parse did not know yet. If
// the file gives no learning rate, ApplyDefaults chooses the optimizer, schedule and
// batch size with which the network learns this set. Values that the file gives
// stay. A file written by File.YAML gives all of them.
func (f *File) ApplyDefaults(d Data) {
	if !f.suited {
		return
	}
	s := f.Weights.suit(DefaultsFor(f.Model, d))
	if _, named := suited[family(f.Model)]; named && d.Train > 0 && !f.given("batch") {
		f.Batch = max(batchFor(d), f.MicroBatches, 2*s.MicroBatch)
	}
	if s.MicroBatch > 0 && !f.given("micro_batches") {
		f.MicroBatches = max(MicroBatchesOf(f.Batch, s.MicroBatch), min(f.Wire.Unit, defaultMicroBatches))
	}
	s, f.Optimizer.LR = f.Optimizer.suit(s, max(1, f.Batch))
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
// settings to those that suit its network. It returns none if the recipe has
// them already, or if the job starts from another job or from given weights.
func (r Recipe) DefaultOverrides() []string {
	if r.Stored() != (Start{}) {
		return nil
	}
	s, lr := r.Optimizer.suit(DefaultsFor(r.Model, r.Data), r.Batch)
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
