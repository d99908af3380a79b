package job

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"time"

	"convoy/digest"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// ArithmeticVersion is the version of everything besides the recipe that
// determines a model's bits: kernels, elementary functions, optimizer, random
// numbers, reduction and digests. Every intended change of those bits raises
// it. Processes with different versions do not work on the same job.
const ArithmeticVersion = 5

// Recipe is the arithmetic part of a resolved job file. Its hash identifies the
// training run: the same recipe gives the same model, bit for bit, on every
// machine. Settings that it leaves out (name, workers, checkpoints) cannot
// change the model.
type Recipe struct {
	Model             string       `json:"model"`
	Auxiliary         bool         `json:"auxiliary"`        // also train the model's auxiliary classifiers
	Layers            []Layer      `json:"layers,omitempty"` // the network if Model is Listed
	Init              string       `json:"init,omitempty"`   // initial weights; "" means the model's own method
	Weights           Weights      `json:"weights,omitzero"`
	Data              Data         `json:"data"`
	Window            int          `json:"window"` // number of shards within which examples are shuffled; 0 shuffles all examples
	Input             Input        `json:"input"`
	Augment           Augment      `json:"augment"`
	Epochs            int          `json:"epochs"`
	Batch             int          `json:"batch"`
	MicroBatches      int          `json:"micro_batches"`
	LastBatch                      // drop_last and share_last
	Seed              uint64       `json:"seed"`
	Algorithm         string       `json:"algorithm"`           // for convolutions: "auto" or "direct"
	Precision         string       `json:"precision,omitempty"` // "", PrecisionInt16 or PrecisionMixed
	Loss              string       `json:"loss"`                // "auto" means the model's own
	LabelSmoothing    float32      `json:"label_smoothing,omitempty"`
	ClassWeights      ClassWeights `json:"class_weights,omitzero"`
	Sampling          string       `json:"sampling,omitempty"` // "" is SamplingUniform
	Evaluation        Evaluation   `json:"evaluation,omitzero"`
	EarlyStop         EarlyStop    `json:"early_stop,omitzero"`
	Optimizer         Optimizer    `json:"optimizer"`
	Schedule          Schedule     `json:"schedule"`
	Stages            []Stage      `json:"stages,omitempty"`
	LocalSteps        int          `json:"local_steps,omitempty"` // batches in a round, at most; 0: no rounds
	Outer             Outer        `json:"outer,omitzero"`
	Wire              string       `json:"wire"`                          // format of the gradients on the wire: "fp32" or "bf16"
	WireUnit          int          `json:"wire_unit,omitempty"`           // micro-batches in the smallest sum that travels as bf16
	Factors           string       `json:"factors,omitempty"`             // which layers send factors: "" or FactorsByLink
	SimulateComputeMS int          `json:"simulate_compute_ms,omitempty"` // sleep this long instead of computing a part of a step
	ArithmeticVersion int          `json:"arithmetic_version"`

	ParameterGroups []ParameterGroup `json:"parameter_groups,omitempty"`

	shared
}

// Data identifies a data set by its content.
type Data struct {
	Name     string `json:"name"`
	Manifest string `json:"manifest"`      // digest of the manifest, 64 hex digits
	Train    int    `json:"train"`         // examples
	Val      int    `json:"val,omitempty"` // examples of the validation split; 0 if there is none
	Test     int    `json:"test"`          // examples; see Untested for 0
	Classes  int    `json:"classes"`
	Channels int    `json:"channels"`
	Height   int    `json:"height"` // pixels
	Width    int    `json:"width"`  // pixels
	// Photos is not zero if the images have their own sizes. Height and Width are then the
	// input's size that they were reduced for.
	Photos Reduction `json:"photos,omitzero"`
	// Exact says that a script has prepared the images. A prediction then repeats no step of the import.
	Exact bool `json:"exact,omitempty"`
	// Values says how the numbers in the image files became the examples' pixels.
	Values Values `json:"values,omitzero"`
	// ValShare is the share that was set aside as the validation split, else 0.
	ValShare Validation `json:"val_share,omitempty"`
	// Target is "" if each example has one class, else TargetSeveral or TargetNumbers.
	Target string `json:"target,omitempty"`
	// Unlabelled counts the last of the Train examples, which have no label.
	Unlabelled int `json:"unlabelled,omitempty"`
	// LabelledManifest is the digest of the manifest without those examples, if there are any. It
	// identifies the labelled files when they are read on their own.
	LabelledManifest string `json:"labelled_manifest,omitempty"`
	// Folds is the number of folds that the manifest deals the training examples into, or 0.
	Folds int `json:"folds,omitempty"`
	// Draws is the number of stored versions of each training example, or 0. Epoch e trains on
	// draw e mod Draws. Train counts each example once.
	Draws int `json:"draws,omitempty"`
	// TrainAll says that nothing is held out. The test examples are a sample of the training examples.
	TrainAll bool `json:"train_all,omitempty"`
}

// Labelled returns the number of training examples that have a label. They come first.
func (d Data) Labelled() int { return d.Train - d.Unlabelled }

// digitSetName matches the built-in set, and MNIST and its relatives, also as folders of images or as a table.
var digitSetName = regexp.MustCompile(`^(digits|[kq]?mnist(-png|-csv)?|emnist(-[a-z]+)?)$`)

// IsDigitSet reports whether the set is a known one of handwritten characters, whose authors have cut out, scaled and
// centred each of them. Only their models do the same to a photo. For any other set, the size and the position of
// a shape may be what the network has learned. The size tells such a set from a user's folder of the same name.
func (d Data) IsDigitSet() bool {
	const side, minImages = 28, 42_000 // Kaggle's part of MNIST is the smallest
	asPublished := d.Photos == Reduction{} && d.Values == Values{} && !d.Exact && d.Target == ""
	return asPublished && digitSetName.MatchString(d.Name) && d.Height == side && d.Width == side && d.Train+d.Val+d.Test >= minImages
}

// TargetSeveral is the Target of a multi-label set, whose examples have any number of classes.
const TargetSeveral = "several"

// TargetNumbers is the Target of a set for regression. Classes then counts the numbers of an example.
const TargetNumbers = "numbers"

// Kind returns the kind of the set's targets.
func (d Data) Kind() target.Kind { return target.Kind(d.Target) }

// Several reports whether the set is multi-label.
func (d Data) Several() bool { return d.Target == TargetSeveral }

// Answers returns the layout of an evaluation's answers.
func (d Data) Answers() measure.Form { return d.Kind().Form(d.Classes) }

// Canonical returns the JSON that Hash hashes.
func (r Recipe) Canonical() []byte {
	b, err := marshalRecipe(r)
	if err != nil {
		panic(err) // only a NaN or an infinity could, and Check refuses them
	}
	return b
}

// Hash returns R, the hash that identifies the recipe.
func (r Recipe) Hash() digest.Sum { return digest.Of(r.Canonical()) }

// ParseRecipe reads and checks the output of Canonical. It accepts no other
// form.
func ParseRecipe(canonical []byte) (Recipe, error) {
	r, err := unmarshalRecipe(canonical)
	if err != nil {
		return Recipe{}, fmt.Errorf("recipe: %w", err)
	}
	if last := lastAccepted.Load(); last != nil && *last == string(canonical) {
		return r, nil
	}
	if err := r.Check(); err != nil {
		return Recipe{}, fmt.Errorf("recipe: %w", err)
	}
	if network, err := r.Network(); err == nil && len(network) > 0 {
		r.Layers = List(network)
	}
	if !bytes.Equal(r.Canonical(), canonical) {
		return Recipe{}, errors.New("recipe: not in canonical form: run the same release everywhere")
	}
	lastAccepted.Store(new(string(canonical)))
	return r, nil
}

// lastAccepted spares ParseRecipe its checks when a client follows a job, and reads the same recipe in
// each status. They take 50 ms for the layers of DenseNet-201.
var lastAccepted atomic.Pointer[string]

// Sequence returns the recipe's steps.
func (r Recipe) Sequence() Sequence {
	return Sequence{
		Train: cmp.Or(r.EpochExamples, r.Data.Train), Val: r.Data.Val, Test: r.Data.Test,
		Epochs: r.Epochs, Before: r.Schedule.Start.Epochs, Batch: r.Batch, MicroBatches: r.MicroBatches, Last: r.LastBatch,
		LocalSteps: r.LocalSteps,
	}
}

// These are the formats of gradients on the wire. With WireBFloat16, the
// gradient and all sums of at least WireUnit micro-batches are rounded, even
// those that never leave a process, so that the result does not depend on the
// number of workers.
const (
	WireFloat32  = "fp32" // unchanged
	WireBFloat16 = "bf16" // rounded to bfloat16, which halves the bytes
)

// Unit returns the number of micro-batches in the smallest sum on the wire.
// Each worker's share of a step is a multiple of it.
func (r Recipe) Unit() int { return max(1, r.WireUnit) }

// BFloat16 reports whether sums are rounded to bfloat16 for the wire.
func (r Recipe) BFloat16() bool { return r.Wire == WireBFloat16 }

// MaxSimulate is the longest simulated computation.
const MaxSimulate = 10 * time.Second

// Simulated returns how long a worker sleeps instead of computing its part of a
// step. 0 means that it computes.
func (r Recipe) Simulated() time.Duration {
	return time.Duration(r.SimulateComputeMS) * time.Millisecond
}

// These are the algorithms for convolutions. They round differently, so the
// choice is part of the recipe.
const (
	AlgorithmAuto   = "auto"   // chosen by each convolution's shape
	AlgorithmDirect = "direct" // direct convolution for all layers
)

// These are the precisions of a network's products.
const (
	PrecisionFloat32 = "fp32"
	PrecisionInt16   = "int16" // 16-bit integers in the 1×1 convolutions that no gradient reaches: see nn.Options.Int16
	PrecisionMixed   = "mixed" // 16-bit integers in all passes: see nn.Options.Mixed
)

// These are the loss functions. A model rejects those that do not suit it.
const (
	LossAuto            = "auto"                    // the model's own
	LossCrossEntropy    = target.CrossEntropy       // cross-entropy of the outputs' softmax
	LossSquaredDistance = target.SquaredDistance    // squared distance from the outputs, or from what an RBF layer measures, to the target
	LossRBF             = target.RBF                // an RBF layer's penalty for the right class against those of all others
	LossBinary          = target.BinaryCrossEntropy // on each output's sigmoid; the only multi-label loss

	// These are for regression, and compare the outputs with the standardised targets.
	LossSquaredError  = target.SquaredError
	LossAbsoluteError = target.AbsoluteError
	LossHuber         = target.Huber // squared up to one standard deviation, and absolute beyond
)

var losses = []string{LossAuto, LossCrossEntropy, LossSquaredDistance, LossRBF, LossBinary, LossSquaredError, LossAbsoluteError, LossHuber}

// These are the methods that initialise a network's weights. Biases start at 0.
// Models whose authors prescribe an initialisation accept only InitAuto and
// InitBalanced.
const (
	InitAuto  = "auto"  // the model's own; Xavier's method for a list of layers
	InitHe    = "he"    // normal distribution with variance 2 ÷ inputs, for ReLU
	InitLeCun = "lecun" // uniform distribution in ±2.4 ÷ inputs, for sigmoid and tanh

	// InitBalanced derives the size of the initial weights from their place in the network.
	// Values then keep their scale through the network, and all classes start with equal scores.
	InitBalanced = "balanced"
	// InitIdentity lets the first outputs of each convolution pass its inputs on unchanged. All
	// other weights are uniform in ±1 ÷ √inputs, as in PyTorch.
	InitIdentity = "identity"
)

var inits = []string{InitAuto, InitHe, InitLeCun, InitBalanced, InitIdentity}

// These are the limits of a recipe. Other processes send recipes, so values
// within the limits must neither overflow an int nor make a reader allocate too
// much memory.
const (
	maxPixels = 1 << 26 // channels × height × width of one example
	maxSteps  = 1 << 40 // steps in the whole job
)

// Check returns the first reason why this program cannot run r.
func (r Recipe) Check() error {
	if r.ArithmeticVersion != ArithmeticVersion {
		return fmt.Errorf("arithmetic version %d, this program has %d: run the same release everywhere", r.ArithmeticVersion, ArithmeticVersion)
	}
	if err := checkWire(r.Wire, r.WireUnit, r.MicroBatches); err != nil {
		return err
	}
	if r.Factors != "" && r.Factors != FactorsByLink {
		return fmt.Errorf("factors %q, this program knows %q: run the same release everywhere", clip(r.Factors), FactorsByLink)
	}
	if r.Init == InitAuto {
		return errors.New("init auto: a recipe leaves it out")
	}
	if r.Sampling == SamplingUniform {
		return errors.New("sampling uniform: a recipe leaves it out")
	}
	if r.Precision == PrecisionFloat32 {
		return errors.New("precision fp32: a recipe leaves it out")
	}
	f := FileOf(r)
	f.Weights.From = "" // so that no key waits for the weights
	if err := cmp.Or(checkNetwork(r.Model, r.Layers), r.Data.check(), r.checkLocalSteps(), r.checkTaught(), f.Check()); err != nil {
		return err
	}
	if err := f.Fits(r.Data); err != nil {
		return err
	}
	return r.checkSteps()
}

// checkSteps checks the settings whose limits follow from the number of steps. A job file does
// not know that number.
func (r Recipe) checkSteps() error {
	seq := r.Sequence()
	if seq.BatchesPerEpoch() >= maxSteps/r.Epochs {
		return fmt.Errorf("%d epochs of %d examples in batches of %d are more than %d steps: raise the batch", r.Epochs, seq.Train, r.Batch, maxSteps)
	}
	if every := r.Optimizer.Average.Every; every > r.batches() {
		return fmt.Errorf("average.every %d of %d training steps: the average would never change: give fewer", every, r.batches())
	}
	if missed, before := r.Schedule.Start.Missed, seq.BatchesBefore(0); missed > before {
		return fmt.Errorf("schedule.start.missed %d of %d training steps before the start: `coordinator train --resume RUN --epochs N` writes it", missed, before)
	}
	if r.Schedule.WarmupSteps >= r.batches() {
		return fmt.Errorf("schedule.warmup_steps %d of %d training steps: leave at least one after the warm-up", r.Schedule.WarmupSteps, r.batches())
	}
	return r.checkStages()
}

func (d Data) check() error {
	if d.Name == "" || len(d.Name) > 63 || !printable(d.Name) {
		return fmt.Errorf("data set %q is not a data set's name", clip(d.Name))
	}
	if !isDigest(d.Manifest) {
		return fmt.Errorf("manifest %q of data set %s: want 64 hex digits, lower case", clip(d.Manifest), d.Name)
	}
	if d.Train < 1 || d.Train > maxCount || d.Test < 0 || d.Test > maxCount {
		return fmt.Errorf("data set %s has %d training and %d test examples: want at least one training example, and at most %d of each", d.Name, d.Train, d.Test, maxCount)
	}
	if d.Unlabelled < 0 || d.Labelled() < 1 {
		return fmt.Errorf("data set %s has %d unlabelled among %d training examples: want at least one with a label", d.Name, d.Unlabelled, d.Train)
	}
	if d.LabelledManifest != "" && !isDigest(d.LabelledManifest) {
		return fmt.Errorf("labelled manifest %q of data set %s: want 64 hex digits, lower case", clip(d.LabelledManifest), d.Name)
	}
	if d.Draws < 0 || d.Draws == 1 || d.Draws > MaxDraws {
		return fmt.Errorf("data set %s has %d draws: want 2 to %d", d.Name, d.Draws, MaxDraws)
	}
	if d.Val < 0 || d.Val > maxCount {
		return fmt.Errorf("data set %s has %d validation examples: want 0 to %d", d.Name, d.Val, maxCount)
	}
	if d.ValShare < 0 || d.ValShare >= ValidationUnit {
		return fmt.Errorf("data set %s has %d of %d examples set aside: want less than all", d.Name, d.ValShare, ValidationUnit)
	}
	if err := d.Kind().Check(); err != nil {
		return fmt.Errorf("data set %s has %w", d.Name, err)
	}
	if least, most := d.Kind().MinOutputs(), d.Kind().MaxOutputs(); d.Classes < least || d.Classes > most {
		return fmt.Errorf("data set %s has %d %s: want %d to %d", d.Name, d.Classes, d.Kind().Noun(0), least, most)
	}
	if d.Channels < 1 || d.Height < 1 || d.Width < 1 ||
		d.Channels > maxPixels || d.Height > maxPixels/d.Channels || d.Width > maxPixels/d.Channels/d.Height {
		return fmt.Errorf("data set %s has examples of %d×%d×%d: want 1 to %d values", d.Name, d.Channels, d.Height, d.Width, maxPixels)
	}
	return cmp.Or(d.Photos.Check(), d.Values.Check())
}
