package job

import (
	"encoding"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/nn"
)

// setLayers reads the key model.layers.
func setLayers(f *File, n ast.Node) error {
	network, err := readNetwork("model.layers", n)
	if err != nil {
		return err
	}
	f.setModel(Listed, List(network))
	return nil
}

func checkLayers(f *File) error {
	_, err := networkOf(f.Layers)
	return err
}

// readNetwork reads a list of layers. It also checks their attributes, because
// only here can errors give the position in the file.
func readNetwork(name string, n ast.Node) (nn.Chain, error) {
	list, ok := n.(*ast.SequenceNode)
	if !ok {
		return nil, fmt.Errorf("%s: want a list of layers such as [{type: flatten}, {type: linear, out: 10}]", describe(name, n))
	}
	if len(list.Values) == 0 || len(list.Values) > maxLayers {
		return nil, fmt.Errorf("%s has %d layers: want 1 to %d", name, len(list.Values), maxLayers)
	}
	network := make(nn.Chain, len(list.Values))
	for i, value := range list.Values {
		spec, err := readLayer(value)
		if err != nil {
			at, layer := within{node: value, error: err}, fmt.Sprintf("layer %d", i)
			errors.As(err, &at)
			if spec != nil {
				layer += " (" + spec.Type + ")"
			}
			return nil, within{at.node, fmt.Errorf("%s: %s: %w", name, layer, at.error)}
		}
		network[i] = spec.Layer()
	}
	return network, nil
}

// readLayer reads a layer's type and attributes, and sets the defaults of
// attributes that are left out. If the type is valid, it returns the Spec even
// with an error.
func readLayer(n ast.Node) (*nn.Spec, error) {
	entries, err := attributesOf(n)
	if err != nil {
		return nil, err
	}
	spec, err := readType(n, entries)
	if err != nil {
		return nil, err
	}
	given := map[string]ast.Node{}
	for _, e := range entries {
		name := e.Key.(*ast.StringNode).Value
		if given[name] != nil {
			return spec, within{e.Key, fmt.Errorf("%s is given twice: remove one", clip(name))}
		}
		given[name] = e.Value
		if name == "type" {
			continue
		}
		a, err := attributeOf(spec, name)
		if err != nil {
			return spec, within{e.Key, err}
		}
		if err := readAttribute(a, e.Value); err != nil {
			return spec, inside(e.Value, err)
		}
	}
	for _, a := range spec.Attributes {
		switch {
		case given[a.Name] != nil:
		case a.Default == nil:
			return spec, fmt.Errorf("no %s is given: it needs %s", a.Name, strings.Join(required(spec), ", "))
		default:
			a.Default()
		}
	}
	name, err := check(spec)
	if err != nil && given[name] != nil {
		err = within{given[name], err}
	}
	return spec, err
}

// inside makes an error point at a node, unless it already points at a part of
// it.
func inside(n ast.Node, err error) error {
	if errors.As(err, new(within)) {
		return err
	}
	return within{n, err}
}

// readAttribute sets an attribute's value.
func readAttribute(a nn.Attribute, n ast.Node) (err error) {
	if a.HW != nil {
		return readSides(a, n)
	}
	switch v := a.Value.(type) {
	case *int:
		*v, err = wholeNumber(a.Name, n)
	case *string:
		*v, err = readLayerName(n)
	case *float32:
		*v, err = realNumber(a.Name, n)
	case *bool:
		*v, err = truth(a.Name, n)
	case *nn.Off:
		var on bool
		on, err = truth(a.Name, n)
		*v = nn.Off(!on)
	case *nn.Chain:
		*v, err = readNetwork(a.Name, n)
	case encoding.TextUnmarshaler:
		text, ok := n.(*ast.StringNode)
		if !ok {
			return fmt.Errorf("%s: want %s", describe(a.Name, n), a.Want)
		}
		return v.UnmarshalText([]byte(text.Value))
	}
	return err
}

// attributesOf returns the names and values in a layer's braces.
func attributesOf(n ast.Node) ([]*ast.MappingValueNode, error) {
	entries, ok := entriesOf(n)
	if !ok {
		return nil, fmt.Errorf("%s: write a layer as {type: relu}", describe("it", n))
	}
	for _, e := range entries {
		name, ok := e.Key.(*ast.StringNode)
		if !ok {
			return nil, within{e.Key, fmt.Errorf("%s is not an attribute of a layer", clip(strings.TrimSpace(e.Key.String())))}
		}
		if e.Value == nil || e.Value.Type() == ast.NullType {
			return nil, within{name, fmt.Errorf("%s has no value: give one", clip(name.Value))}
		}
	}
	return entries, nil
}

// readType finds a layer's type among its entries.
func readType(n ast.Node, entries []*ast.MappingValueNode) (*nn.Spec, error) {
	types := strings.Join(nn.Types(), ", ")
	i := slices.IndexFunc(entries, func(e *ast.MappingValueNode) bool { return e.Key.(*ast.StringNode).Value == "type" })
	if i < 0 {
		return nil, within{n, fmt.Errorf("no type is given: want one of %s", types)}
	}
	name, ok := entries[i].Value.(*ast.StringNode)
	if !ok {
		return nil, within{entries[i].Value, fmt.Errorf("%s: want one of %s", describe("type", entries[i].Value), types)}
	}
	spec, err := newSpec(name.Value)
	if err != nil {
		return nil, within{name, err}
	}
	return spec, nil
}

// required returns the names of the attributes that have no default.
func required(spec *nn.Spec) (names []string) {
	for _, a := range spec.Attributes {
		if a.Default == nil {
			names = append(names, a.Name)
		}
	}
	return names
}
