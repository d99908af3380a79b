package job

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/token"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// maxSource is the maximum size of a job file in bytes, about four times what DenseNet-201
// needs. It protects the parser from hostile files. Recorded changes of the rate do not count: see cutChanges.
const maxSource = 256 << 10

// parseSource returns the single YAML document in src, or nil if src is empty.
func parseSource(src []byte, filename string) (ast.Node, error) {
	if len(src) > 2*maxSource { // UTF-16 needs two bytes for an ASCII character
		return nil, tooLong(filename, len(src))
	}
	text := decode(src)
	if len(text) > maxSource {
		return nil, tooLong(filename, len(text))
	}
	if line, err := checkForm(text); err != nil {
		return nil, fmt.Errorf("%s:%d: %w", filename, line, err)
	}
	text = tidy(text)
	tree, err := parser.ParseBytes([]byte(text), 0, parser.AllowDuplicateMapKey())
	if err != nil {
		if line := tabbed(text); line > 0 {
			return nil, fmt.Errorf("%s:%d:1: the line is indented by a tab, which YAML does not allow: use spaces", filename, line)
		}
		return nil, syntaxError(filename, err)
	}
	docs := tree.Docs
	for len(docs) > 1 && docs[len(docs)-1].Body == nil { // a final line --- starts no document
		docs = docs[:len(docs)-1]
	}
	switch {
	case len(docs) > 1:
		return nil, fmt.Errorf("%s: %d YAML documents: write one job a file", filename, len(docs))
	case len(docs) == 0:
		return nil, nil
	}
	return docs[0].Body, nil
}

// parseValue parses the value of an override or a flag.
func parseValue(value string) (ast.Node, error) {
	if len(value) > maxSource {
		return nil, fmt.Errorf("%d bytes are too long for a value", len(value))
	}
	if _, err := checkForm(value); err != nil {
		return nil, err
	}
	tree, err := parser.ParseBytes([]byte(tidy(value)), 0, parser.AllowDuplicateMapKey())
	if err != nil || len(tree.Docs) != 1 || tree.Docs[0].Body == nil {
		return nil, fmt.Errorf("%q is not a value", clip(value))
	}
	return tree.Docs[0].Body, nil
}

// entriesOf returns the entries of a mapping; ok is false for anything else.
func entriesOf(n ast.Node) (entries []*ast.MappingValueNode, ok bool) {
	switch n := n.(type) {
	case *ast.MappingNode:
		return n.Values, true
	case *ast.MappingValueNode:
		return []*ast.MappingValueNode{n}, true
	}
	return nil, false
}

// describe says what the file has at a path where it needs something else.
func describe(path string, n ast.Node) string {
	what := ""
	switch n.(type) {
	case *ast.MappingNode, *ast.MappingValueNode:
		what = "a mapping"
	case *ast.SequenceNode:
		what = "a list"
	case *ast.AnchorNode, *ast.AliasNode, *ast.TagNode, *ast.MergeKeyNode:
		what = "an anchor, alias or tag, which job files do not have"
	case *ast.LiteralNode:
		what = "a block of text"
	case *ast.NullNode:
		what = "empty"
	case *ast.InfinityNode, *ast.NanNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		what = clip(n.GetToken().Value)
	default:
		what = strconv.Quote(clip(n.GetToken().Value))
	}
	if path = strings.TrimSuffix(path, "."); path == "" {
		path = "the file"
	}
	return path + " is " + what
}

func clip(s string) string {
	if len(s) > 40 {
		return strings.ToValidUTF8(s[:40], "") + "…"
	}
	return s
}

func position(filename string, t *token.Token) string {
	if t == nil || t.Position == nil {
		return filename
	}
	return fmt.Sprintf("%s:%d:%d", filename, t.Position.Line, t.Position.Column)
}

// syntaxError shortens the parser's error, which quotes the source, to one
// line.
func syntaxError(filename string, err error) error {
	remedy := "write lines of key: value, with a space behind the colon and the keys of a group indented alike"
	if strings.Contains(err.Error(), "escape character") {
		remedy = "between double quotes a backslash starts an escape sequence, so write a path without quotes"
	}
	if at, ok := errors.AsType[yaml.Error](err); ok {
		return fmt.Errorf("%s: not valid YAML (%s): %s", position(filename, at.GetToken()), at.GetMessage(), remedy)
	}
	return fmt.Errorf("%s: not valid YAML (%w): %s", filename, err, remedy)
}
