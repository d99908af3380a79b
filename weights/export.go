package weights

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"gorgonia.org/tensor"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/formats/onnx"
	"convoy/internal/inspect"
	"convoy/internal/numeric/measure"
	"convoy/job"
	"convoy/kernels"
)

// The formats of Export.
const (
	ONNX        = "onnx"
	Safetensors = "safetensors"
)

// exportCopies is how often the weights are in memory besides the checkpoint: without auxiliary
// layers, in the format's order, and in its file.
const exportCopies = 3

// Export returns the network of a run's folder or a checkpoint as a file for other programs,
// and notes for the user. m describes the data that it was trained on; nil takes that from the
// run's folder.
func Export(path, format string, m *data.Manifest) (file []byte, notes []string, err error) {
	return ExportWith(context.Background(), path, format, ExportOptions{Manifest: m})
}

// ExportOptions have what a checkpoint does not know about its network.
type ExportOptions struct {
	// Manifest describes the data that it was trained on; nil takes that from the run's folder.
	Manifest *data.Manifest
	// Thresholds are for several labels: the logit above which each class is predicted, as in the
	// ledger. If they are nil, the validation examples in the run's folder choose them again.
	Thresholds []float32
}

// ExportWith is Export with options.
func ExportWith(ctx context.Context, path, format string, o ExportOptions) (file []byte, notes []string, err error) {
	m := o.Manifest
	t, err := inspect.Open(path)
	if err == nil && m != nil {
		err = t.SetManifest(*m)
		notes = append(notes, t.NamingNote(*m))
	}
	if err != nil {
		return nil, nil, err
	}
	p, err := predictorOf(t, exportCopies)
	if err != nil {
		return nil, nil, err
	}
	in, err := inputOf(t)
	if err != nil {
		return nil, nil, err
	}
	values := map[string]any{inputKey: in, classesKey: t.ClassNames()}
	if m == nil && t.Manifest() == nil {
		delete(values, classesKey)
		notes = append(notes, "the file has no names of classes, because the checkpoint is outside its run's folder: name the data set with --data")
	}
	if t.Several() {
		out, note, err := outputOf(ctx, t, o.Thresholds)
		if err != nil {
			return nil, nil, err
		}
		values[outputKey], notes = out, append(notes, note)
	}
	if e := t.Recipe.Evaluation; e.Flip || e.Shift > 0 {
		notes = append(notes, "the exported network sees each image once, without evaluation.flip and evaluation.shift")
	}
	meta := map[string]string{recipeKey: string(t.Recipe.Canonical()), "digest": t.Digest.String()}
	for key, v := range values {
		text, err := json.Marshal(v)
		if err != nil {
			return nil, nil, err
		}
		meta[key] = string(text)
	}
	file, err = p.encode(format, meta)
	return file, slices.DeleteFunc(notes, func(note string) bool { return note == "" }), err
}

// output says how to read the logits of a network with several labels: each has its own sigmoid, and
// a class is predicted if the result is greater than its threshold.
type output struct {
	Activation  string    `json:"activation"`
	Independent bool      `json:"independent"`
	Thresholds  []float64 `json:"thresholds"`
	Logits      []float32 `json:"logit_thresholds"` // the same before the sigmoid, without rounding
}

func outputOf(ctx context.Context, t *inspect.Trained, thresholds []float32) (out output, note string, err error) {
	pool := kernels.NewPool(runtime.GOMAXPROCS(0))
	defer pool.Close()
	t.SetThresholds(thresholds)
	note, err = t.ChooseThresholds(ctx, pool, nil)
	out = output{Activation: "sigmoid", Independent: true, Logits: make([]float32, t.Net.Classes())}
	copy(out.Logits, t.Thresholds())
	for _, logit := range out.Logits {
		out.Thresholds = append(out.Thresholds, measure.Probability(logit))
	}
	return out, note, err
}

func (p predictor) encode(format string, meta map[string]string) ([]byte, error) {
	switch format {
	case ONNX:
		return onnx.Encode(p.model.Layers(p.net.Classes()), p.net, p.params, meta)
	case Safetensors:
		meta["format"] = "pt" // Hugging Face's libraries require it
		b := bytes.NewBuffer(make([]byte, 0, 4*len(p.params)+1<<18))
		err := checkpoint.WriteWeights(b, checkpoint.Weights{Tensors: p.stateDict(), Meta: meta})
		return b.Bytes(), err
	}
	return nil, fmt.Errorf("format %q: want %s or %s", format, ONNX, Safetensors)
}

// stateDict returns the tensors that the same network has in PyTorch.
func (p predictor) stateDict() []checkpoint.Named {
	spell := strings.Clone
	if p.model.Names.Sections {
		spell = sectioned(p.net)
	}
	var counters, tensors []checkpoint.Named
	for _, l := range layersOf(p.net, p.params) {
		prefix := spell(l.name) + "."
		if l.tensor("running_mean") != nil {
			counters = append(counters, checkpoint.Named{Name: prefix + counter, Value: tensor.New(tensor.FromScalar(int64(0)))})
			if l.tensor("weight") == nil { // PyTorch has no shift without a scale
				l.tensors = append(l.tensors, array{name: "weight", dims: l.dims(), values: slices.Repeat([]float32{1}, l.dims()[0])})
			}
		}
		for _, a := range l.tensors {
			tensors = append(tensors, checkpoint.NewNamed(prefix+a.name, a.dims, a.values))
		}
	}
	return append(counters, tensors...) // wider types first, so that all are aligned
}

// input says how an image becomes the network's input: fit it to the size as job.Input says, add a
// border of pixel value 0, order the colours, and compute (pixel ÷ 255 − mean) ÷ std.
type input struct {
	Channels int       `json:"channels"`
	Height   int       `json:"height"`
	Width    int       `json:"width"`
	Pad      int       `json:"pad"`
	Mean     []float64 `json:"mean"`
	Std      []float64 `json:"std"`
	Order    string    `json:"order"`
	Fit      string    `json:"fit"`
	CropPct  float32   `json:"crop_pct"`
	Rounding string    `json:"crop_rounding"`
	Filter   string    `json:"filter"`
	// Stored is the height and width of the examples, if all have one size and are then fitted or
	// resized. Prediction first squashes an image to it, with the bilinear filter.
	Stored []int `json:"stored,omitempty"`
}

func inputOf(t *inspect.Trained) (input, error) {
	given, m, err := t.Input()
	if err != nil {
		return input{}, err
	}
	d := t.Recipe.Data
	in := input{
		Channels: d.Channels, Pad: given.Pad, Order: cmp.Or(given.Order, job.OrderRGB), Fit: cmp.Or(given.Fit, job.FitCrop),
		CropPct: cmp.Or(given.CropPct, 1), Rounding: cmp.Or(given.CropRounding, job.RoundEven), Filter: cmp.Or(given.Filter, job.FilterBilinear),
	}
	in.Height, in.Width = given.Resized(d)
	if d.Photos == (job.Reduction{}) {
		in.Fit = cmp.Or(given.Fit, job.FitSquash)
		if given.Fit != "" || in.Height != d.Height || in.Width != d.Width {
			in.Stored = []int{d.Height, d.Width}
		}
	}
	in.Mean, in.Std, err = data.InputMoments(m, given)
	return in, err
}
