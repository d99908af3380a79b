package job

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/goccy/go-yaml/ast"

	"convoy/nn"
)

// This file reads the attributes that are a number or [height, width]. A recipe has the pair only if its
// sides differ. Releases without pairs expect a number there, so they reject the recipe.

// readSides sets an attribute that has HW.
func readSides(a nn.Attribute, n ast.Node) error {
	nodes := []ast.Node{n, n}
	if list, ok := n.(*ast.SequenceNode); ok {
		nodes = list.Values
	}
	if len(nodes) != 2 {
		return fmt.Errorf("%s is a list of %d: want one number, or [height, width]", a.Name, len(nodes))
	}
	h, errH := wholeNumber(a.Name, nodes[0])
	w, errW := wholeNumber(a.Name, nodes[1])
	if err := cmp.Or(errH, errW); err != nil {
		return err
	}
	a.SetSides(nn.Sides{H: h, W: w})
	if a.Implied != "" && a.IsZero() { // Check would take it for the default
		return fmt.Errorf("%s 0: want a %s", a.Name, a.Want)
	}
	return nil
}

// pairOf returns the sides in a JSON value, if it is [height, width].
func pairOf(value json.RawMessage) (nn.Sides, bool) {
	const maxBytes = 256 // spares the parsing of long lists of layers
	var pair []int
	if len(value) > maxBytes || json.Unmarshal(value, &pair) != nil || len(pair) != 2 {
		return nn.Sides{}, false
	}
	return nn.Sides{H: pair[0], W: pair[1]}, true
}

// withoutPairs returns a layer's JSON without the pairs among its attributes, which Layer's fields cannot hold.
func withoutPairs(text []byte, attributes map[string]json.RawMessage) ([]byte, error) {
	others := map[string]json.RawMessage{}
	for name, value := range attributes {
		if _, isPair := pairOf(value); !isPair {
			others[name] = value
		}
	}
	if len(others) == len(attributes) {
		return text, nil
	}
	return json.Marshal(others)
}
