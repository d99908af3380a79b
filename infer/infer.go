// Package infer runs inference: it classifies images with a model's file, or predicts numbers for
// them, in pure Go.
//
// The file has the network, the names of the classes and every step that prepares an image.
// Inference is deterministic. An image gets the same scores on every machine, with any number of
// threads, and in a batch of any size. Unless Options.Precision differs from the job's, they are those
// of the job's evaluation, bit for bit.
//
// A Model is safe for concurrent use. Its calls share Options.Threads cores, and one call uses all that
// are free. It reuses its buffers, has no goroutines while it is idle, and needs no Close.
//
// A call whose context ends returns the context's error. It first finishes the layer that it
// computes, or the image that it decodes.
package infer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/data/preprocess"
	"convoy/internal/modelfile"
	"convoy/internal/system/host"
	"convoy/internal/target"
	"convoy/job"
	"convoy/nn"
)

// Options are a Model's settings. The zero value suits most programs.
type Options struct {
	// Threads is the number of cores that all calls share. The default is runtime.GOMAXPROCS.
	Threads int
	// Device, if not nil, is a GPU that computes the network, with the same scores. The cores still prepare the
	// images. If the network cannot run there, the cores compute it, and DeviceNote is told why, unless it is nil.
	Device     nn.Device
	DeviceNote func(message string)
	// MaxPixels rejects larger images before they are decoded. The default and maximum is 2²⁷.
	// Decoding takes up to 10 bytes a pixel, or about 30 with more than 8 bits a channel.
	MaxPixels int
	// Background is the colour behind transparent pixels, "white" or "black". The default is that of
	// the training images. If they had none it is white, or black if the image is invisible on white.
	Background string
	// Values chooses the bands of an image, and the intensity window for more than 8 bits a channel. The
	// default of each is that of the training images. Without a window, such files are rejected.
	Values job.Values
	// Invert exchanges light and dark.
	Invert bool
	// AsIs uses the whole image. Otherwise a model of the built-in digits, of MNIST or of one of its
	// relatives cuts the digit out and centres it. Other models always use the whole image. A model whose
	// training script has a transform that Convoy cannot repeat needs AsIs, and images that have passed it.
	AsIs bool
	// Precision is "fp32", or "int16" to multiply 16-bit integers in the layers that gain from it.
	// The default is that of the model's job. Another one changes the scores slightly.
	Precision string
	// FastDecode decodes a large JPEG file at a half, a quarter or an eighth of its size. That is
	// faster, and changes the scores slightly. A model whose card has the step reduce always does so.
	FastDecode bool
}

// maxThreads is more than any machine has.
const maxThreads = 1 << 12

// A Model is a trained network that classifies images, or a regression model.
type Model struct {
	file    modelfile.Model
	outputs *outputs
	steps   *preprocess.Files
	network nn.OnePass
	cores   *cores
	batch   int // images that one core computes together

	runners spares[*runner]
	works   spares[*preprocess.Work]
	inputs  spares[*Input]
}

// Open reads a model: the folder of a finished run, a checkpoint such as a run's model.safetensors, or an
// export in that format. A run's model includes its calibration and its decision threshold.
func Open(path string, o Options) (*Model, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		dir := path
		if path, err = modelfile.FinishedModel(dir); err != nil {
			return nil, fmt.Errorf("model %s: %w", dir, err)
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	file, err := readFile(f)
	if err == nil {
		file.UseRunCalibration(path)
	}
	return named(path, file, err, o)
}

// OpenFS is Open for a file in a file system such as embed.FS.
func OpenFS(fsys fs.FS, name string, o Options) (*Model, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	file, err := readFile(f)
	return named(name, file, err, o)
}

// named returns the Model of a file that has been read, or the error of reading it. Errors have the file's name.
func named(name string, file *modelfile.Model, err error, o Options) (m *Model, _ error) {
	if err == nil {
		m, err = complete(file, o)
	}
	if err != nil {
		return nil, fmt.Errorf("model %s: %w", name, err)
	}
	return m, nil
}

// readFile closes f.
func readFile(f fs.File) (_ *modelfile.Model, err error) {
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, errors.New("it is a folder: name a file, such as a run's model.safetensors")
	}
	if at, ok := f.(io.ReaderAt); ok && info.Mode().IsRegular() {
		return modelfile.Read(at, info.Size())
	}
	return readAll(f)
}

// Read is Open for a file's content. It reads r to its end.
func Read(r io.Reader, o Options) (*Model, error) {
	file, err := readAll(r)
	if err != nil {
		return nil, err
	}
	return complete(file, o)
}

func readAll(r io.Reader) (*modelfile.Model, error) {
	most := host.Memory() / 2
	file, err := io.ReadAll(io.LimitReader(r, most+1))
	if err != nil {
		return nil, err
	}
	if int64(len(file)) > most {
		return nil, fmt.Errorf("more than %s, half of the memory: open it as a file", host.Bytes(most))
	}
	return modelfile.Read(bytes.NewReader(file), int64(len(file)))
}

// complete is New, but refuses a checkpoint that would answer without the threshold which its job asks for. Only
// Convoy's commands have the images to choose that.
func complete(file *modelfile.Model, o Options) (*Model, error) {
	if file.Recipe.Decision.WantsThreshold() && (file.Card == nil || file.Card.Thresholds == nil) {
		return nil, modelfile.ErrAwaitsThreshold
	}
	return New(*file, o)
}

// New is for Convoy's own commands, which also find networks in runs and clusters. Other programs
// call Open.
func New(file modelfile.Model, o Options) (_ *Model, err error) {
	if o.Threads < 0 || o.Threads > maxThreads {
		return nil, fmt.Errorf("%d threads: want 1 to %d, or 0 for all cores", o.Threads, maxThreads)
	}
	if file.Card = file.Card.WithoutStrayFigure(file.Recipe.Data); file.Card == nil {
		if file.Card, err = modelfile.CardOfRecipe(file.Recipe, file.Step); err != nil {
			return nil, err
		}
	}
	if err := file.Card.Input.CheckRepeatable("in Python, give predict the Dataset or its tensors; or apply that code to the images yourself, and add --as-is"); err != nil && !o.AsIs {
		return nil, err
	}
	if has, want := file.Card.Kind(), file.Recipe.Data.Kind(); has.Has(target.Classes) && !want.Has(target.Classes) {
		return nil, errors.New("its metadata has lost the scales of its targets: export it again from its run")
	}
	if file, err = file.InPrecision(o.Precision); err != nil {
		return nil, err
	}
	if o.DeviceNote == nil {
		o.DeviceNote = func(string) {}
	}
	file.Net = file.Net.On(o.Device, o.DeviceNote)
	in := file.Net.Input()
	if err := file.Card.Fits(in.C, in.H, in.W, file.Net.Classes()); err != nil {
		return nil, err
	}
	m := &Model{file: file, outputs: outputsOf(file.Card), cores: newCores(cmp.Or(o.Threads, runtime.GOMAXPROCS(0)))}
	m.steps, err = preprocess.ForFiles(file.Card.Input, preprocess.Options{MaxPixels: o.MaxPixels, Background: imagefile.Background(o.Background), Values: o.Values, Invert: o.Invert, Whole: o.AsIs, Draft: o.FastDecode})
	if err != nil {
		return nil, err
	}
	if m.batch, err = batchOf(file.Net, m.cores.all()); err != nil {
		return nil, err
	}
	m.network = nn.NewOnePass(file.Net, file.Params, nn.Views(file.Card.Input.Views))
	if c := file.Card.Calibration; c.Summary != nil {
		if err := c.Fits(m.network.FeatureLen()); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// batchOf returns the number of images that a core computes together. Those of all cores get at most
// a quarter of the memory.
func batchOf(net *nn.Net, cores int) (int, error) {
	const images, values = 64, 8 * 3 * 224 * 224 // more are not faster
	one, two := net.Memory(1, 1), net.Memory(2, 1)
	each := int64(two.Activations-one.Activations) + 4*int64(net.Input().Len())
	err := host.Afford("the network", int64(one.Parameters+one.Packed)+each, "")
	return max(1, min(images, values/net.Input().Len(), int(host.Memory()/4/int64(cores)/each))), err
}

// Description says what a Model is, and how it computes.
type Description struct {
	Network    string // such as "resnet18"
	Parameters int
	Step       int    // the step of the job at which the model was saved
	Digest     string // the digest of that state, as in the job's record

	// Classes has a name for each score. They are numbers if the file has no names.
	Classes []string
	// Targets replaces Classes in a regression model. It has a name for each of Answer.Values.
	Targets []string
	// Ranges has the lowest and the highest training value of each target. It is nil if the file does not
	// record them: exported and calibrated files do, but checkpoints do not.
	Ranges [][2]float64
	// Positive is the class that a model of two classes should find, or "".
	Positive string
	// MultiLabel is true for a multi-label model, in which an image has any number of labels. Thresholds
	// then has the probability above which each class is a label. A model of two classes has
	// Thresholds if `coordinator model calibrate` gave it a decision threshold.
	MultiLabel bool
	Thresholds []float64
	Features   int // the length of an Embedding

	// Temperature divides the scores of a model from `coordinator model calibrate`. MaxDistance is the
	// Answer.Distance above which it calls an image unfamiliar. Each is 0 if the model has none.
	Temperature, MaxDistance float32

	Channels, Height, Width int    // of the network's input
	Preparation             string // the steps that prepare an image, as the JSON of the file's metadata "input"

	// Precision is "fp32" or "int16", as in Options. It is "partial-int16" for the model of a job with
	// precision int16, which has integers in fewer layers.
	Precision string

	Threads   int
	MaxPixels int
	Batch     int // the batch size at which Score reaches its full throughput
}

// Describe returns the model's description. The caller owns its slices.
func (m *Model) Describe() Description {
	f, in := m.file, m.file.Net.Input()
	preparation, _ := json.Marshal(f.Card.Input) // it was read as JSON, or checked
	return Description{
		Network: f.Recipe.Model, Parameters: f.Net.NumParams() - f.Net.NumStatistics(), Step: f.Step, Digest: f.Digest.String(),
		Classes: slices.Clone(m.outputs.classes), Targets: slices.Clone(m.outputs.targets), Positive: m.outputs.positive,
		MultiLabel: f.Card.Several, Features: m.network.FeatureLen(),
		Channels: in.C, Height: in.H, Width: in.W, Preparation: string(preparation), Precision: modelfile.PrecisionOf(f.Recipe),
		Threads: m.cores.all(), MaxPixels: m.steps.MaxPixels(), Batch: m.batch * m.cores.all(),
		Thresholds: slices.Clone(m.outputs.cutoffs), Ranges: slices.Clone(m.outputs.ranges),
		Temperature: float32(m.outputs.Temperature), MaxDistance: f.Card.Calibration.MaxDistance,
	}
}
