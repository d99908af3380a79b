package weights

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"gorgonia.org/tensor"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/formats/card"
	"convoy/internal/formats/onnx"
	"convoy/internal/inspect"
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
	c, err := cardOf(t)
	if err != nil {
		return nil, nil, err
	}
	if m == nil && t.Manifest() == nil {
		c.Classes = nil
		notes = append(notes, "the file has no names of classes, because the checkpoint is outside its run's folder: name the data set with --data")
	}
	if t.Several() {
		pool := kernels.NewPool(runtime.GOMAXPROCS(0))
		defer pool.Close()
		t.SetThresholds(o.Thresholds)
		note, err := t.ChooseThresholds(ctx, pool, nil)
		if err != nil {
			return nil, nil, err
		}
		c.Thresholds, notes = t.Thresholds(), append(notes, note)
	}
	if e := t.Recipe.Evaluation; e.Flip || e.Shift > 0 {
		notes = append(notes, "the exported network sees each image once, without evaluation.flip and evaluation.shift")
	}
	meta := map[string]string{recipeKey: string(t.Recipe.Canonical()), "digest": t.Digest.String()}
	if err := c.Write(meta); err != nil {
		return nil, nil, err
	}
	file, err = p.encode(format, meta)
	return file, slices.DeleteFunc(notes, func(note string) bool { return note == "" }), err
}

// cardOf describes the network's input and classes.
func cardOf(t *inspect.Trained) (*card.Card, error) {
	in, m, err := t.Input()
	if err != nil {
		return nil, err
	}
	mean, std, err := data.InputMoments(m, in)
	if err != nil {
		return nil, err
	}
	return card.New(t.Recipe, t.Step, in, t.ClassNames(), mean, std), nil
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
