package scoring

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"gorgonia.org/tensor"

	"convoy/checkpoint"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/nn"
)

// The formats of Export.
const (
	ONNX        = "onnx"
	Safetensors = "safetensors"
)

// IsExport reports whether a path is a safetensors export, or an ONNX file of any program.
func IsExport(path string) bool {
	isONNX, _ := statefile.WithFile(path, func(f io.ReaderAt, size int64) (bool, error) { return modelfile.IsONNX(f, size), nil })
	return isONNX || checkpoint.IsExport(path)
}

// Bare returns the network and the parameters that an export has: see modelfile.ExportedNetwork. It returns an
// error if that many copies of the weights do not fit into memory.
func (t *Network) Bare(copies int) (*modelfile.Export, error) {
	if err := t.Afford("converting the weights", int64(floatBytes*copies*len(t.Params)), ""); err != nil {
		return nil, err
	}
	m, err := modelfile.ExportedNetwork(t.Recipe)
	if err != nil {
		return nil, err
	}
	m.Step, m.Digest = t.Step, t.Digest
	m.Take(t.Net, t.Params)
	return m, nil
}

// ExportCopies is the number of copies of the weights in memory in addition to the checkpoint:
// without auxiliary layers, in the format's order, and in its file.
const ExportCopies = 3

// Exportable returns the network with its Card, and notes for the user that hold for every format.
func (t *Network) Exportable() (m *modelfile.Export, notes notice.List, err error) {
	if m, err = t.Bare(ExportCopies); err != nil {
		return nil, nil, err
	}
	if m.Card, err = t.Card(); err != nil {
		return nil, nil, err
	}
	if m.Card.Classes == nil && t.card == nil {
		notes = append(notes, notice.Notef("unnamed_classes", "the file has no names of classes, because the checkpoint is outside its run's folder").
			Advise("name the data set with --data"))
	}
	if names, i := m.Card.Classes, classnames.Displaced(m.Card.Classes); i != unknown && classnames.Numbers(names...) {
		notes = append(notes, notice.Notef("displaced_labels", "an output's index is not its label: output %d is class %s", i, names[i]).
			Advise("the list classes in the file's metadata has their order"))
	}
	return m, notes, nil
}

// Export returns the network with its Card as a file for other programs, and notes for the user. The file's outputs
// include the model's thresholds and temperature.
func (t *Network) Export(format string) (file []byte, notes notice.List, err error) {
	m, notes, err := t.Exportable()
	if err != nil {
		return nil, nil, err
	}
	if nn.Views(m.Card.Input.Views) != (nn.Views{}) {
		notes = append(notes, notice.Notef("unmatched_views", "the exported network sees each image once: its metadata has evaluation.flip and evaluation.shift as the step views, which other programs must apply themselves"))
	}
	if c := m.Card.Calibration; c.Summary != nil && format == ONNX {
		notes = append(notes, notice.Notef("unmatched_unfamiliar", "the graph %smarks no unfamiliar images", text.If(c.Temperature != 0, "divides its logits by the temperature, but ")).
			Advise("`coordinator model export --with-preprocessing` writes one that does"))
	}
	notes = append(notes, m.UnmatchedValues("the exported network")...)
	switch d := m.Card.Decoder(); format {
	case ONNX:
		meta, err := m.MetaAs(m.Card.After(target.Decoder{Thresholds: d.Thresholds}))
		if err != nil {
			return nil, nil, err
		}
		file, err = onnx.Encode(m.Layers, m.Net, m.Params, d, meta)
		return file, notes, err
	case Safetensors:
		file, err = weightsFileOf(m, true)
		return file, notes, err
	}
	return nil, nil, fmt.Errorf("format %q: want %s or %s", format, ONNX, Safetensors)
}

// ExportAsTrained returns a safetensors file whose weights include neither thresholds nor a temperature. It is for
// Convoy itself, which reads those in the Card, and for a script that is still training the network.
func (t *Network) ExportAsTrained() ([]byte, error) {
	m, _, err := t.Exportable()
	if err != nil {
		return nil, err
	}
	return weightsFileOf(m, false)
}

// ExportCalibrated is Export for the file of a calibration, which must be possible for every network. A
// safetensors file keeps the weights as they were trained, unless they can include thresholds that change answers.
func (t *Network) ExportCalibrated(format string) (file []byte, notes notice.List, err error) {
	if format != Safetensors || t.Decoder().Shifts() != nil {
		if file, notes, err = t.Export(format); !errors.Is(err, modelfile.ErrUnfoldable) {
			return file, notes, err
		}
	}
	file, err = t.ExportAsTrained()
	return file, nil, err
}

func weightsFileOf(m *modelfile.Export, withDecision bool) ([]byte, error) {
	m, meta, err := m.ForPyTorch(withDecision)
	if err != nil {
		return nil, err
	}
	return WeightsFile(StateDict(m), meta)
}

// ExportWithPreprocessing is Export for an ONNX graph from an image's pixels to its answer.
func (t *Network) ExportWithPreprocessing() (file []byte, notes notice.List, err error) {
	m, notes, err := t.Exportable()
	if err != nil {
		return nil, nil, err
	}
	shown := m.Card
	if d := m.Card.Decoder(); onnx.ShiftsProbabilities(d) {
		shown = m.Card.After(target.Decoder{Thresholds: d.Thresholds})
	}
	meta, err := m.MetaAs(shown)
	if err != nil {
		return nil, nil, err
	}
	file, err = onnx.EncodeWithPreprocessing(m.Layers, m.Net, m.Params, m.Card, meta)
	in := m.Card.Input
	takes := "the graph takes upright RGB pixels: apply a photo's Exif orientation and fill transparent pixels" + text.If(in.Background != card.BackgroundAuto, " with "+in.Background) + " first"
	if onnx.TakesValues(in) {
		takes = valuesTaken(onnx.Bands(in))
	}
	return file, slices.Concat(notes, m.UnmatchedSteps("the graph"), notice.List{notice.Notef("graph_input", "%s", takes)}, m.Unmatched("the graph")), err
}

// valuesTaken describes the input of a graph that takes this many bands, or any number for 0.
func valuesTaken(bands int) string {
	const takes = "the graph takes the values of an upright image in float32, as height × width × "
	const move = ": if a reader returns the bands first, as tifffile does for planar files, move them with `numpy.moveaxis(v, 0, -1)`"
	switch bands {
	case 0:
		return takes + "bands" + move
	case 1:
		return takes + "1"
	}
	return fmt.Sprintf("%s%d bands%s", takes, bands, move)
}

// WeightsFile returns a safetensors file for PyTorch. It adds a key to meta.
func WeightsFile(tensors []checkpoint.Named, meta map[string]string) ([]byte, error) {
	meta["format"] = "pt" // Hugging Face's libraries require it
	size := 1 << 18
	for _, t := range tensors {
		size += int(t.Value.MemSize())
	}
	b := bytes.NewBuffer(make([]byte, 0, size))
	err := checkpoint.WriteWeights(b, checkpoint.Weights{Tensors: tensors, Meta: meta})
	return b.Bytes(), err
}

// StateDict returns the tensors that the same network has in PyTorch.
func StateDict(m *modelfile.Export) []checkpoint.Named {
	var counters, tensors []checkpoint.Named
	all := m.Net.Tensors()
	for i, name := range m.TensorNames() {
		x := all[i]
		tensors = append(tensors, checkpoint.NewNamed(name, x.Dims, m.Params[x.Offset:][:x.Len]))
		prefix, last := strings.CutSuffix(name, "running_var") // of a batch normalisation
		if !last {
			continue
		}
		counters = append(counters, checkpoint.Named{Name: prefix + "num_batches_tracked", Value: tensor.New(tensor.FromScalar(int64(0)))})
		if !slices.ContainsFunc(tensors, func(t checkpoint.Named) bool { return t.Name == prefix+"weight" }) { // PyTorch has no shift without a scale
			tensors = append(tensors, checkpoint.NewNamed(prefix+"weight", x.Dims, slices.Repeat([]float32{1}, x.Len)))
		}
	}
	for _, t := range m.Folded() {
		tensors = append(tensors, checkpoint.NewNamed(t.Name, t.Dims, t.Values))
	}
	return append(counters, tensors...) // wider types first, so that all are aligned
}
