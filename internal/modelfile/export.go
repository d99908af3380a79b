package modelfile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/internal/migrate"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// This file reads the files that `model export` writes, and says which metadata they have.
// Package scoring writes them.
//
// An export has the network of its recipe without auxiliary classifiers, with the checkpoint's
// values. So it gives the checkpoint's scores, bit for bit. The package reads only the weights and
// the metadata of an ONNX file, not its graph.

// The keys of the metadata, beside the card's. Earlier releases wrote only the first two.
const (
	RecipeKey  = "recipe"
	digestKey  = "digest"
	stepKey    = "step"
	weightsKey = "weights_digest"
)

// Export is the content of an export.
type Export struct {
	Recipe job.Recipe // of the training
	Step   int
	Digest digest.Sum // of the checkpoint's state
	Card   *card.Card

	Layers nn.Chain // see ExportedNetwork
	Net    *nn.Net
	Params []float32

	sections bool // see zoo.Names
	backbone string
}

// ExportedNetwork returns the Recipe, Layers and Net of a recipe's export. The layers are numbered as if the
// network never had auxiliary classifiers.
func ExportedNetwork(r job.Recipe) (*Export, error) {
	m := &Export{Recipe: r}
	r.Auxiliary, r.Weights = false, job.Weights{}
	model, err := models.Of(r)
	if err == nil {
		m.Net, err = models.ForRecipe(r)
	}
	if err != nil {
		return nil, err
	}
	m.Layers, m.sections, m.backbone = model.Layers(m.Net.Classes()), model.Names.Sections, model.Names.Backbone
	return m, nil
}

// Take sets m.Params to those parameters of the recipe's network that an export has.
func (m *Export) Take(trained *nn.Net, params []float32) {
	m.Params = make([]float32, 0, m.Net.NumParams())
	for _, t := range exportedTensor(trained) {
		m.Params = append(m.Params, params[t.Offset:][:t.Len]...)
	}
}

// Trained undoes Take, with zeros for auxiliary classifiers. Only this network has the checkpoint's
// scores, because frozen layers round differently. The result may share m.Params.
func (m *Export) Trained() (*nn.Net, []float32, error) {
	net, err := models.ForRecipe(m.Recipe)
	if err != nil || net.NumParams() == len(m.Params) {
		return net, m.Params, err
	}
	params, rest := floats.Make(net.NumParams()), m.Params
	for _, t := range exportedTensor(net) {
		rest = rest[copy(params[t.Offset:][:t.Len], rest):]
	}
	return net, params, nil
}

// exportedTensor returns a network's tensors without those of auxiliary classifiers.
func exportedTensor(net *nn.Net) []nn.Tensor {
	auxiliary := map[string]bool{}
	for _, l := range net.Layers() {
		auxiliary[l.Name] = l.Auxiliary
	}
	return slices.DeleteFunc(slices.Clone(net.Tensors()), func(t nn.Tensor) bool {
		layer, _ := split(t)
		return auxiliary[layer]
	})
}

// split separates the name of a tensor's layer from the rest, such as ".bias".
func split(t nn.Tensor) (layer, rest string) {
	dot := max(0, strings.LastIndexByte(t.Name, '.'))
	return t.Name[:dot], t.Name[dot:]
}

// TensorNames returns the name in a safetensors file of each of Net's tensors.
func (m *Export) TensorNames() (names []string) {
	head, _ := split(m.Net.Tensors()[len(m.Net.Tensors())-1])
	spell := func(layer string) string {
		if layer == head {
			return layer
		}
		return m.backbone + layer
	}
	if m.sections {
		spell = Sectioned(m.Net)
	}
	standardized := m.standardized()
	for _, t := range m.Net.Tensors() {
		layer, rest := split(t)
		if slices.Contains(standardized, layer) {
			rest = Unfolded + rest
		}
		names = append(names, spell(layer)+rest)
	}
	return names
}

// Meta returns the metadata of m's file.
func (m *Export) Meta() (map[string]string, error) {
	meta := map[string]string{
		RecipeKey: string(m.Recipe.Canonical()), digestKey: m.Digest.String(), stepKey: strconv.Itoa(m.Step),
		weightsKey: weightsDigest(m.Params, ""),
	}
	return meta, m.Card.Write(meta)
}

// weightsDigest returns the value of weightsKey. It also covers the value of unfoldedOutputKey if there is one, so a
// release that does not know that key refuses the file instead of ignoring its thresholds.
func weightsDigest(params []float32, unfoldedOutput string) string {
	sum := digest.Of(floats.Bytes(params))
	if unfoldedOutput != "" {
		sum = digest.Of(append(sum[:], unfoldedOutput...))
	}
	return sum.String()
}

// ReadONNX reads an ONNX file. The result does not share its memory.
func ReadONNX(file []byte) (*Export, error) {
	f, err := onnx.Decode(file)
	if err != nil {
		return nil, err
	}
	if !statefile.Exported(f.Meta) {
		return nil, fmt.Errorf("an ONNX model of another program (%.40q), and Convoy computes only those that `coordinator model export` wrote: use ONNX Runtime, or name the network's weights as a .safetensors or .pt file", f.Producer)
	}
	return read(f.Meta, int64(len(file)), func(m *Export) (err error) {
		m.Params, err = f.Params(m.Layers, m.Net)
		return err
	})
}

// ReadTensors reads a safetensors file of size bytes, that is statefile.Exported. tensor fills values
// from the tensor of that name. It returns false if the file has none with as many values of float32.
func ReadTensors(meta map[string]string, size int64, tensor func(name string, values []float32) (bool, error)) (*Export, error) {
	return read(meta, size, func(m *Export) error {
		m.Params = floats.Make(m.Net.NumParams())
		names := m.TensorNames()
		for i, t := range m.Net.Tensors() {
			found, err := tensor(names[i], m.Params[t.Offset:][:t.Len])
			if err != nil {
				return err
			}
			if !found {
				return fmt.Errorf("it has no tensor %q with %d values of float32", names[i], t.Len)
			}
		}
		return m.unfoldHead(meta)
	})
}

// read reads the metadata of a file of size bytes. Then fill sets the parameters.
func read(meta map[string]string, size int64, fill func(*Export) error) (*Export, error) {
	m, err := described(meta)
	if err != nil {
		return nil, err
	}
	if need := 4 * int64(m.Net.NumParams()); size < need {
		err = fmt.Errorf("its network has %d bytes of weights, the whole file %d", need, size)
	} else {
		err = fill(m)
	}
	if want := meta[weightsKey]; err == nil && want != "" && want != weightsDigest(m.Params, meta[unfoldedOutputKey]) {
		err = errors.New("its weights are not those that were exported")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the file is damaged, or another program changed it: export it again", err)
	}
	return m, nil
}

// described returns the model without its parameters.
func described(meta map[string]string) (*Export, error) {
	r, err := job.ParseRecipe([]byte(meta[RecipeKey]))
	if err != nil {
		return nil, err
	}
	m, err := ExportedNetwork(r)
	if err != nil {
		return nil, err
	}
	if m.Digest, err = digest.Parse(meta[digestKey]); err != nil {
		return nil, fmt.Errorf("%s: %w", digestKey, err)
	}
	m.Step = m.Recipe.Sequence().Len()
	if step, err := strconv.Atoi(meta[stepKey]); err == nil {
		m.Step = min(max(step, 0), m.Step)
	}
	in, err := models.InputOf(m.Recipe)
	if err != nil {
		return nil, err
	}
	meta, err = migrate.Export(meta, func(into map[string]string, mean, std []float64) error {
		return card.New(m.Recipe, m.Recipe.Sequence().Len(), in, nil, mean, std).Write(into)
	})
	if err != nil {
		return nil, err
	}
	if m.Card, err = unfoldedCard(meta); err != nil {
		return nil, err
	} else if m.Card == nil {
		return nil, fmt.Errorf("its metadata has lost the key %q: export it again", card.InputKey)
	}
	shape := m.Net.Input()
	return m, m.Card.Fits(shape.C, shape.H, shape.W, m.Net.Classes())
}

// Sectioned returns a function that names the layers of a flat network as torchvision's VGG
// does: features.N before Flatten, and classifier.N after it.
func Sectioned(net *nn.Net) func(layer string) string {
	infos := net.Layers()
	flatten := slices.IndexFunc(infos, func(i nn.Info) bool { return i.Type == "flatten" })
	return func(layer string) string {
		n, err := strconv.Atoi(layer)
		switch {
		case err != nil || flatten < 0 || infos[flatten].Name != strconv.Itoa(flatten):
			return layer
		case n < flatten:
			return "features." + layer
		}
		return "classifier." + strconv.Itoa(n-flatten-1)
	}
}
