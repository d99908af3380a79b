package job

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/nn"
)

// Listed is the name of the model if the job file lists the network's layers.
const Listed = "network"

// maxLayers is the maximum number of layers in a list.
const maxLayers = 1000

// ModelKey returns the key that chooses the network, for use with Errorf.
func (f File) ModelKey() string {
	if f.Model == Listed {
		return "model.layers"
	}
	return "model.name"
}

// LayerTypes lists the types of layers that a job file can list.
func LayerTypes() []string { return nn.Types() }

// List converts a network to the form of File.Layers and Recipe.Layers. It
// panics if a job file cannot express one of the layers or one of its settings.
func List(network nn.Chain) []Layer {
	layers := make([]Layer, len(network))
	for i, l := range network {
		spec := nn.SpecOf(l)
		if spec == nil {
			panic(fmt.Sprintf("job: a job file cannot list layer %d (%v)", i, l))
		}
		layers[i] = listed(spec)
	}
	return layers
}

// listed converts a layer by way of JSON. It leaves out attributes that are 0 or implied.
func listed(spec *nn.Spec) (l Layer) {
	values := map[string]any{"type": spec.Type}
	if spec.Name != "" {
		values[nameKey] = spec.Name
	}
	for _, a := range spec.Attributes {
		if a.IsZero() && a.Check() != nil && a.Default != nil {
			a.Default() // nn replaces 0 by the default too
		}
		switch v := a.Value.(type) {
		case *nn.Chain:
			values[a.Name] = List(*v)
		default:
			values[a.Name] = v
		}
		if a.HW != nil {
			values[a.Name] = json.RawMessage(a.Sides().String())
		}
		if a.IsZero() || isImplied(a) {
			delete(values, a.Name)
		}
	}
	text, err := json.Marshal(values)
	if err == nil {
		err = json.Unmarshal(text, &l)
	}
	if err != nil {
		panic(fmt.Sprintf("job: layer of type %s: %v", spec.Type, err)) // only a NaN or an infinity could
	}
	return l
}

// Network returns the layers that r lists, or none if r names a model. The
// error names the first layer that has an unknown attribute or a value out of
// range. nn.Build checks whether the layers fit together.
func (r Recipe) Network() (nn.Chain, error) { return networkOf(r.Layers) }

func networkOf(layers []Layer) (nn.Chain, error) {
	if len(layers) > maxLayers {
		return nil, fmt.Errorf("model.layers has %d layers: want 1 to %d", len(layers), maxLayers)
	}
	network := make(nn.Chain, len(layers))
	for i, l := range layers {
		spec, err := l.spec()
		if err == nil {
			_, err = check(spec)
		}
		if err != nil {
			return nil, fmt.Errorf("model.layers: layer %d (%s): %w", i, clip(l.Type), err)
		}
		network[i] = spec.Layer()
	}
	return network, nil
}

// spec converts a layer to nn's form. Attributes that l lacks are 0, since a
// recipe contains the defaults.
func (l Layer) spec() (*nn.Spec, error) {
	spec, err := newSpec(l.Type)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	var values map[string]json.RawMessage
	if err := json.Unmarshal(text, &values); err != nil {
		return nil, err
	}
	delete(values, "type")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		a, err := attributeOf(spec, name)
		if err != nil {
			return nil, err
		}
		if pair, ok := pairOf(values[name]); ok && a.HW != nil {
			a.SetSides(pair)
		} else if err := unmarshal(values[name], a.Value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return spec, nil
}

// unmarshal reads an attribute's value from JSON.
func unmarshal(text []byte, value any) error {
	network, nested := value.(*nn.Chain)
	if !nested {
		return json.Unmarshal(text, value)
	}
	var layers []Layer
	err := json.Unmarshal(text, &layers)
	if err == nil {
		*network, err = networkOf(layers)
	}
	return err
}

// check returns the name and the error of the first attribute that is out of
// range.
func check(spec *nn.Spec) (name string, err error) {
	if err := checkLayerName(spec.Name); err != nil {
		return nameKey, err
	}
	for _, a := range spec.Attributes {
		if err := a.Check(); err != nil {
			return a.Name, fmt.Errorf("%s %w", a.Name, err)
		}
	}
	return "", nil
}

// newSpec finds a layer type. The error for an unknown type suggests the most
// similar one, or lists all.
func newSpec(kind string) (*nn.Spec, error) {
	if spec := nn.NewSpec(kind); spec != nil {
		return spec, nil
	}
	if near := text.ClosestWord(kind, nn.Types()); near != "" {
		return nil, fmt.Errorf("unknown type %q, did you mean %q?", clip(kind), near)
	}
	return nil, fmt.Errorf("unknown type %q: the types are %s", clip(kind), strings.Join(nn.Types(), ", "))
}

// attributeOf finds an attribute of a layer. The error for an unknown name
// suggests the most similar one, or lists all.
func attributeOf(spec *nn.Spec, name string) (nn.Attribute, error) {
	if name == nameKey {
		return nn.Attribute{Name: nameKey, Value: &spec.Name}, nil
	}
	names := []string{}
	for _, a := range spec.Attributes {
		if a.Name == name {
			return a, nil
		}
		names = append(names, a.Name)
	}
	if len(names) == 0 {
		return nn.Attribute{}, fmt.Errorf("unknown attribute %q: this type has none", clip(name))
	}
	if near := text.ClosestWord(name, names); near != "" {
		return nn.Attribute{}, fmt.Errorf("unknown attribute %q, did you mean %q?", clip(name), near)
	}
	return nn.Attribute{}, fmt.Errorf("unknown attribute %q: those of this type are %s", clip(name), strings.Join(names, ", "))
}

// String returns a layer as a job file writes it.
func (l Layer) String() string {
	spec, err := l.spec()
	if err != nil {
		return "{type: " + l.Type + "}"
	}
	return written(spec)
}

func written(spec *nn.Spec) string {
	text := "{type: " + spec.Type
	if spec.Name != "" {
		text += ", name: " + uncounted(quoted(spec.Name), 0)
	}
	for _, a := range spec.Attributes {
		if value := attributeText(a); value != "" && !isImplied(a) {
			text += ", " + a.Name + ": " + value
		}
	}
	return text + "}"
}

// isImplied reports whether an attribute has a default that is never written.
func isImplied(a nn.Attribute) bool {
	return a.Implied != "" && (a.IsZero() || attributeText(a) == a.Implied)
}

// attributeText is valueText for an attribute that may be [height, width].
func attributeText(a nn.Attribute) string {
	if a.HW != nil {
		return a.Sides().String()
	}
	return valueText(a.Value)
}

// valueText returns an attribute's value as YAML, or "" if it need not be written.
func valueText(value any) string {
	switch v := value.(type) {
	case *int:
		return strconv.Itoa(*v)
	case *float32:
		return short(*v)
	case *bool:
		return strconv.FormatBool(*v)
	case *nn.Off:
		if *v {
			return "false"
		}
		return ""
	case *nn.Chain:
		if len(*v) == 0 {
			return ""
		}
		layers := lists.Map(*v, func(l nn.Layer) string { return written(nn.SpecOf(l)) })
		return "[" + strings.Join(layers, ", ") + "]"
	case encoding.TextMarshaler:
		text, err := v.MarshalText()
		if err != nil || len(text) == 0 {
			return ""
		}
		return quoted(string(text))
	}
	panic(fmt.Sprintf("job: an attribute of type %T", value))
}
