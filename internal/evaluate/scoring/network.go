// Package scoring opens a trained network, and scores the images of a data set with it. It also draws the
// network's feature maps and class activation maps, and exports it.
//
// It reads a run's folder, a checkpoint or an export, and never writes to them. It prepares examples
// as training does (core.Preparation) and scores them as predictions do (nn.Inference). Loss and
// counts are bit-identical to the run's record.
//
// A grader (grader.go) has the parts of an evaluation that depend on the kind of target.
// diagnosis.go reports AUC, from the ROC curves of package measure, and groups.go the figures of
// whole groups. calibrate.go chooses the images for temperature scaling and out-of-distribution
// detection, whose results the model's card stores.
//
// It is not a public package, and can change at any time.
package scoring

import (
	"cmp"
	"fmt"
	"os"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/figure"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

// Network is a trained network: the state of a checkpoint, an export or published weights.
type Network struct {
	File   string // the checkpoint's path, or another name for it in messages
	Recipe job.Recipe
	Step   int // of the run
	Digest digest.Sum
	Net    *nn.Net
	Params []float32 // as Net wants them; their average if the job keeps one

	modelfile.RunCalibration

	outputs
	footprint footprint
	card      *card.Card     // of the file; nil for the checkpoint of an earlier release
	ownNames  bool           // the names of the classes do not come from a data set
	aliases   []string       // another name for each class, or nil
	searches  []func() error // for the data set, that have not been tried yet
	manifest  *core.Manifest // of the data that it was trained on, nil if it was not found
	examples  *core.Set      // that data set, or nil
	form      *figure.Form   // of the examples' figures, nil until it is needed

	device     nn.Device // see UseDevice
	deviceNote func(message string)
}

// UseDevice makes the network compute on a device, in every precision. The arguments are those of nn.Net.On.
func (t *Network) UseDevice(device nn.Device, note func(message string)) {
	t.Net, t.device, t.deviceNote = t.Net.On(device, note), device, note
}

// Open reads a trained network from a checkpoint, an export, or the newest checkpoint in the folder of
// a run. A run's checkpoint gets the run's calibration. It checks everything, including the digest of the state. It looks for the data set only if
// the file has no card.
func Open(run string) (*Network, error) {
	file, err := checkpointOf(run)
	if err != nil {
		return nil, err
	}
	t, err := openFile(file)
	switch {
	case err != nil && IsExport(file):
		return nil, fmt.Errorf("model %s: %w", file, err)
	case err != nil:
		return nil, fmt.Errorf("checkpoint %s: %w", file, err)
	case t.card == nil:
		err = t.search()
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

func openFile(path string) (*Network, error) {
	m, err := statefile.WithFile(path, modelfile.ReadAny)
	if err != nil {
		return nil, err
	}
	found := m.UseRunCalibration(path)
	t, err := OfModel(path, *m)
	if err != nil {
		return nil, err
	}
	t.RunCalibration = found
	return t, nil
}

// OfModel returns the network of a model that has been read. file names it in messages.
func OfModel(file string, m modelfile.Model) (*Network, error) {
	t := &Network{File: file, Recipe: m.Recipe, Step: m.Step, Digest: m.Digest, Net: m.Net, Params: m.Params, footprint: footprintOf(m.Net)}
	t.card = m.Card.WithoutStrayFigure(m.Recipe.Data)
	t.names, t.searches = ClassNamesOf(core.Manifest{Classes: m.Recipe.Data.Classes}), []func() error{t.findData}
	if c, in := m.Card, m.Net.Input(); c != nil {
		if err := c.Fits(in.C, in.H, in.W, m.Net.Classes()); err != nil {
			return nil, err
		}
		t.thresholds, t.calibration = c.Thresholds, c.Calibration
		t.positive, t.chosenOn, t.wantedSensitivity, t.recorded = c.Positive, c.ChosenOn, c.WantedSensitivity, c.Cautions
		if c.Classes != nil {
			t.SetClassNames(c.Classes, nil)
		}
	}
	return t, t.Afford("the network", 0, "")
}

// inference returns the forward pass of package infer, with the test-time augmentation that an
// evaluation of the state uses. net is t.Net in any precision.
func (t *Network) inference(net *nn.Net, pool *kernels.Pool) *nn.Run {
	return net.NewInference(t.Params, t.Recipe.Views(t.Step)).NewRun(pool)
}

// checkpointOf finds the file to read: run itself if it is a file, the model of a finished run,
// or the newest checkpoint of the job in the folder.
func checkpointOf(run string) (string, error) {
	info, err := os.Stat(run)
	if err != nil {
		return "", fmt.Errorf("run %s: %w: name the folder of a run (see `coordinator train`) or a .safetensors file", run, err)
	}
	if !info.IsDir() {
		return run, nil
	}
	job, notOne := rundir.OnlyJob(run)
	file, err := NewestState(run, job, run)
	if err != nil {
		return "", cmp.Or(notOne, err)
	}
	return file, nil
}

// NewestState is rundir.NewestState with an error if there is none. home is the folder that continues the run: its
// own, or its sweep's.
func NewestState(run, job, home string) (string, error) {
	if file := rundir.NewestState(run, job); file != "" {
		return file, nil
	}
	return "", fmt.Errorf("run %s has no checkpoint: if it is training, wait for its first one; otherwise continue it or see why it failed with `%s`",
		platform.Quote(run), platform.Coordinator("train", "--resume", home))
}

const floatBytes = 4

// footprint is the memory of a trained network that computes, in bytes.
type footprint struct {
	fixed   int64 // the parameters, and the weights in the kernels' order
	example int64 // of each example in a pass: input, activations and scores
}

func footprintOf(net *nn.Net) footprint {
	one, two := net.Memory(1, 1), net.Memory(2, 1)
	return footprint{
		fixed:   int64(one.Parameters + one.Packed),
		example: int64(two.Activations-one.Activations) + floatBytes*int64(net.Input().Len()+2*net.Classes()),
	}
}

// Afford returns an error if work on the network does not fit into memory. bytes is the memory that
// the work needs in addition to the network itself.
func (t *Network) Afford(work string, bytes int64, remedy string) error {
	return host.Afford(work, t.footprint.fixed+t.footprint.example+bytes, remedy)
}

// perPass returns how many of n examples to compute together: they get a quarter of the
// memory that the network leaves.
func (t *Network) perPass(n int) int {
	const examples, bytes = 512, 256 << 20 // more are not faster
	spare := min(bytes, (host.Memory()-t.footprint.fixed)/4)
	return max(1, min(n, examples, int(spare/t.footprint.example)))
}
