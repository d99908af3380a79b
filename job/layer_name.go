package job

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
)

// nameKey is the attribute with which any layer can replace its number: see nn.Named.
const nameKey = "name"

const maxLayerName = 200 // bytes

// readLayerName takes a name as it is written, also if it looks like a number.
func readLayerName(n ast.Node) (string, error) {
	switch n.(type) {
	case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode:
		return n.GetToken().Value, nil
	}
	return "", fmt.Errorf("%s: want a text such as conv1", describe(nameKey, n))
}

// checkLayerName refuses the names that model.freeze could not list.
func checkLayerName(name string) error {
	words := strings.Split(strings.TrimPrefix(name, "/"), ".")
	unclear := func(word string) bool {
		return word == "" || word != strings.TrimSpace(word) || word[0] == '/' || strings.ContainsAny(word, ",*?")
	}
	readable := len(name) <= maxLayerName && utf8.ValidString(name) && printable(name)
	if name == "" || readable && !slices.ContainsFunc(words, unclear) {
		return nil
	}
	return fmt.Errorf("name %q: want words with dots between them, such as features.conv1, of at most %d bytes and without commas, * or ?", clip(name), maxLayerName)
}
