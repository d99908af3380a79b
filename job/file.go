package job

import (
	"crypto/sha256"
	"fmt"
	"math"
	"strings"

	"convoy/internal/notice"
)

// File is a job file. Resolve fills in its defaults. The zero value is not usable:
// start with Parse, or with Default and Set.
type File struct {
	Name         string  // default: the model's name
	Model        string  // a name, or Listed
	Auxiliary    bool    // also train the model's auxiliary classifiers
	Layers       []Layer // the network if Model is Listed, else nil
	Init         string  // initial weights; default InitAuto, the model's own method
	Weights      Weights // default: no pretrained weights, no frozen layers
	Pretrained   bool    // start from the model's pinned weights, whose address Parse puts into Weights.From
	DropClasses  bool    // accept an update that lacks classes or targets of the model that it starts from
	Data         Source
	Input        Input     // default: original size, normalised as the model requires
	Augment      Augment   // default: none
	Epochs       int       // default 3
	Batch        int       // examples in a training step, default 256
	MicroBatches int       // M, a power of two, default 8
	LastBatch    LastBatch // default: kept, or shared if that protects batch normalisation
	PlanFor      int       // machines to choose the batch and more for; default 0, no plan. YAML has only the result.
	Effort       int       // 1 to 4 chooses the keys that the job leaves out; default 0. YAML has only the result.
	MaxSteps     int       // shortens the job to a trial of this many training steps; default 0. YAML has only the result.
	Seed         uint64    // default 1
	Algorithm    string    // for convolutions: AlgorithmAuto (default) or AlgorithmDirect
	Precision    string    // PrecisionFloat32, PrecisionInt16 or PrecisionMixed; "" is float32
	Loss         string    // loss function; default LossAuto, the model's own
	Optimizer    Optimizer // default: lr 0.2, biases decay too, all else 0
	Schedule     Schedule  // default constant
	Stages       []Stage   // default: none

	ParameterGroups []ParameterGroup // default: none

	Wire       Wire  // default fp32
	LocalSteps int   // batches in a round; 1, the default, means no rounds
	Outer      Outer // with LocalSteps; default lr 0.7, momentum 0.85
	// LabelSmoothing is the share of the target that cross-entropy spreads over all classes.
	LabelSmoothing float32
	ClassWeights   ClassWeights // default: none
	Sampling       string       // such as SamplingBalanced; "" is uniform
	Evaluation     Evaluation   // default: one view
	EarlyStop      EarlyStop    // default: never
	// SimulateComputeMS makes workers sleep for this many milliseconds instead
	// of computing their part of a step. Their gradients are zeros. It serves
	// to measure clusters. It is part of the recipe and not a worker's flag, so
	// a worker that sends zeros is never mistaken for one that computes.
	SimulateComputeMS int
	Workers           Workers
	Checkpoint        Checkpoint
	// Audit is the share of the blocks that a second worker computes too, 0 to
	// 1, default 0. With 1, every step waits until two workers agree. Audit
	// cannot change the model.
	Audit float32
	// Priority is from -100 to 100, default 0. Jobs with a higher one get workers first.
	Priority int
	Labels   Metadata // tags and notes; default: none

	shared
	origin *origins // nil if a program has put the File together
}

// Source names the data set, the folder that holds its files (unless it is
// built in), and how examples are shuffled. A job file may leave out Name or
// Dir: a name may be that of a folder, and a folder gives the set its name.
type Source struct {
	Name, Dir string
	// UnlabelledDir has images without labels, which are added to the training examples.
	UnlabelledDir string
	// Side is the least length to which the shorter side of photos is reduced. The input may
	// need more. Like the folders, it is not part of the recipe.
	Side int
	// Outputs, unless it is 0, is the number of outputs of a network that must keep them all. Whole numbers
	// in a table then name outputs, and the outputs without a label become classes too.
	Outputs int
	// Folds is the number of folds of a cross-validation, or 0.
	Folds int
	// Window is the number of shards within which examples are shuffled. A worker then need not
	// hold all of a large set. 0, the default, shuffles all examples.
	Window int
	// TestSplit chooses the test examples if a folder of images has several
	// candidates: "test", "val" or the name of a subfolder. It is not part of
	// the recipe, which identifies the examples themselves.
	TestSplit string
	// Validation chooses the validation split. Background is the colour behind transparent
	// pixels; "" is white. Like TestSplit, they are not part of the recipe.
	Validation Validation
	Background string
	// Table says how to read labels that are not the names of folders.
	Table Table
	// Corrected records the corrections that a job has applied. They take the place of any table.
	Corrected string
	// SkipBroken leaves out files that cannot be decoded, and rows whose image is missing. Skipped records
	// which those were. Neither is part of the recipe.
	SkipBroken bool
	Skipped    string
	// Layout says what the files mean, where that is not evident.
	Layout Layout
	// Copies says whether duplicate images stay in one split when examples are set aside:
	// CopiesTogether, CopiesGroups or CopiesIgnore. "" is CopiesTogether, except in a Recorded file.
	Copies string
	// HeldOut says how the splits of a job that starts from a run, or has a teacher, avoid their training
	// images: HeldOutExtended or HeldOutFilled. For "", see File.ExtendsHeldOut.
	HeldOut string
	// Rules is the version of the rules that read the files and draw the splits. For 0, see File.DataRules.
	Rules DataRules
}

// These are the values of Source.HeldOut.
const (
	HeldOutExtended = "extended" // the splits keep their images, and take their share of the new ones
	HeldOutFilled   = "filled"   // new images fill them to their share of the whole set
)

// ExtendsHeldOut reports whether the job has HeldOutExtended. That is the default, except in the record of a
// run on the same data.
func (f File) ExtendsHeldOut() bool {
	if f.Data.HeldOut != "" {
		return f.Data.HeldOut == HeldOutExtended
	}
	return !f.isRecord() || f.Overridden("data")
}

// These are the values of Source.Copies.
const (
	CopiesTogether = "together"
	CopiesIgnore   = "ignore"
	// CopiesGroups is CopiesTogether, and records that unlabelled images of held-out groups are kept out.
	CopiesGroups = "groups"
)

// Wire is the format in which gradients travel. It is part of the recipe, since
// rounding changes the model.
type Wire struct {
	Format string // WireFloat32 or WireBFloat16
	// Unit is the number of micro-batches in the smallest sum that travels as
	// bfloat16: a power of two, at most MicroBatches. 0, the default, means 1.
	// Larger units compute faster, but fewer workers can share a step.
	Unit int
}

// Workers bounds the number of workers. It cannot change the model.
type Workers struct {
	Min int // the job starts once it has this many workers, default 1
	Max int // 0, the default, means no limit
}

// Checkpoint says how often checkpoints are written. It cannot change the
// model.
type Checkpoint struct {
	Every int    // training steps between checkpoints; 0, the default, means at the end of each epoch
	Keep  int    // number of files to keep, default 2
	Best  string // a metric or BestNone; see File.BestBy for the default
}

// Parse reads a job file, applies the overrides ("optimizer.lr=0.05") in order,
// and checks the result. The defaults of training depend on the data set, so
// until Resolve chooses them their fields have the values of Default. Errors give the file name, line and column. The file name has no
// other use.
func Parse(src []byte, filename string, overrides ...string) (File, error) {
	f := unread(filename)
	src, laterChanges := cutChanges(src)
	body, err := parseSource(src, filename)
	if err != nil {
		return File{}, err
	}
	if body != nil {
		if err := f.read("", body, body); err != nil {
			return File{}, err
		}
	}
	f.Schedule.Changes = append(f.Schedule.Changes, laterChanges...)
	f.recognise()
	return f.complete(overrides)
}

// unread returns the File into which a file of this name is read.
func unread(filename string) File {
	f := Default()
	f.origin = (&origins{filename: filename}).clone()
	return f
}

// complete applies the overrides to a file that was read, and checks it.
func (f File) complete(overrides []string) (File, error) {
	for _, o := range overrides {
		if err := f.Set(o); err != nil {
			return File{}, err
		}
	}
	f = f.withoutFacts()
	if err := f.Check(); err != nil {
		return File{}, err
	}
	return f, nil
}

// Set overrides one key: "optimizer.lr=0.05", "data=digits", "workers={min:
// 2}". Text needs no quotes. Set checks the key and the value's type and range.
// Check checks keys against each other, so the order of overrides does not
// matter.
func (f *File) Set(override string) error {
	path, value, found := strings.Cut(override, "=")
	if !found {
		return fmt.Errorf("%q sets nothing: write KEY=VALUE, for example optimizer.lr=0.05", override)
	}
	path, value = strings.TrimSpace(path), strings.TrimSpace(value)
	if path == "optimizer" && !strings.HasPrefix(value, "{") {
		path = shorthands[path] // the group's other keys stay given
	}
	changed := *f
	changed.origin = f.origin.override(path, override)
	if err := changed.override(path, value); err != nil {
		return fmt.Errorf("%s: %w", override, err)
	}
	changed.leaveOptimizer(f.Optimizer)
	changed.leaveCurves(f.Schedule)
	changed.leavePlateau(f.Schedule)
	changed.leaveRounds(f.LocalSteps)
	changed.leaveStopAfter(f.Epochs)
	*f = changed
	return nil
}

func (f *File) override(path, value string) error {
	k := lookup(path)
	if k == nil && group(path) == "" {
		if group(parent(path)) == "" {
			return unknown(path, "")
		}
		return unknown(path, parent(path)+".")
	}
	if short := lookup(shorthands[path]); short != nil && !strings.HasPrefix(value, "{") {
		f.setShort(short, value)
		return short.check(f)
	}
	if k != nil && k.text != nil && !(k.lists && strings.HasPrefix(value, "[")) {
		k.setText(f, value)
		return k.check(f)
	}
	body, err := parseValue(value)
	if err != nil {
		return err
	}
	if k == nil {
		inner := *f
		inner.origin = nil
		if err := inner.read(path+".", body, body); err != nil {
			return err
		}
		inner.origin = f.origin
		*f = inner
		f.noteGroup(path, body)
		return f.checkKeys(path + ".")
	}
	if err := k.set(f, body); err != nil {
		return err
	}
	return k.check(f)
}

// Cautions describes settings that are valid but learn badly.
func (f File) Cautions() notice.List {
	all := append(f.noisyStatistics(), f.shortCurve()...)
	if f.LocalSteps > 1 && f.Weights.From != "" && !f.Weights.Partial {
		all = append(all, notice.Cautionf("local_steps_in_fine_tuning", "local steps cost much accuracy in fine-tuning, and more CPU time").
			Advise("leave out local_steps, and give --plan-for the number of machines, which saves exchanges by a larger batch"))
	}
	return all
}

// WorkerWarnings describes settings that are wasteful with this number of workers. They do not affect the result.
func (f File) WorkerWarnings(workers int) (all []string) {
	if text := Uneven(f.MicroBatches, workers); text != "" {
		if f.PlanFor < workers { // a plan for more machines has already said how many pay
			text += fmt.Sprintf("; `--plan-for %d` chooses one if that pays", workers)
		}
		all = append(all, text)
	}
	switch {
	case workers != 1 || f.Audit == 0:
	case f.Audit < 1:
		all = append(all, "a single worker audits nothing: start another one, or leave out audit")
	default:
		all = append(all, "audit: 1 has every block computed by two workers: the job waits until a second one is there")
	}
	return all
}

// Uneven returns a warning, with a remedy, if m micro-batches divide badly
// among the workers, else "".
func Uneven(m, workers int) string {
	if workers < 1 || m < 1 {
		return ""
	}
	rounds := (m + workers - 1) / workers // micro-batches of the busiest worker
	efficiency := float64(m) / float64(workers*rounds)
	if efficiency >= 0.85 {
		return ""
	}
	return fmt.Sprintf("%d micro-batches divide badly among %d workers: the busiest computes %d, efficiency %.2f; "+
		"%s, or another micro_batches, which is part of the recipe and gives another model",
		m, workers, rounds, math.Round(100*efficiency)/100, better(m, workers))
}

// better suggests a number of workers that share m micro-batches evenly: the
// largest power of two below workers, or m.
func better(m, workers int) string {
	n := 1
	for 2*n <= min(m, workers) {
		n *= 2
	}
	if n == workers {
		n = m
	}
	if n == 1 {
		return "use 1 worker"
	}
	return fmt.Sprintf("use %d workers", n)
}

// ID returns a job's ID: the name, a dash and 6 characters that depend only on
// the request, so that a retried request means the same job. Characters other
// than lower-case letters, digits and underscores become dashes. The ID has at
// most 64 characters, since it serves as a folder's name and as a token in the
// bus's subjects.
func ID(name, requestID string) string {
	const digits = "0123456789abcdefghjkmnpqrstvwxyz"
	sum := sha256.Sum256([]byte(requestID))
	word := strings.Map(func(r rune) rune {
		if r == '_' || (r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') {
			return r
		}
		return '-'
	}, name)
	id := []byte(word[:min(len(word), 57)] + "-")
	for _, b := range sum[:6] {
		id = append(id, digits[b%32])
	}
	return string(id)
}
