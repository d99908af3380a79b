package job

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// These are the numbers of YAML 1.2's core schema (yaml.org/spec/1.2.2, section
// 10.3.2). The parser follows YAML 1.1, where 010 is 8, so numbers are read
// from their text.
var (
	whole   = regexp.MustCompile(`^([-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+)$`)
	decimal = regexp.MustCompile(`^[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$`)

	comma      = regexp.MustCompile(`^[-+]?[0-9]*,[0-9]+([eE][-+]?[0-9]+)?$`)
	underlined = regexp.MustCompile(`^[-+]?[0-9]+(_[0-9]+)+$`)
)

// dashes replaces the characters that word processors write for a minus.
var dashes = strings.NewReplacer("−", "-", "–", "-")

// scalar returns the text of a single value without its quotes, or "" for other
// nodes.
func scalar(n ast.Node) string {
	text, _ := textIn(n)
	return strings.TrimSpace(text)
}

// textIn returns a text, a number or a truth value as it is written.
func textIn(n ast.Node) (text string, ok bool) {
	switch n.(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.StringNode:
		return n.GetToken().Value, true
	}
	return "", false
}

// notNumber returns the error for a value that is not a number. If it
// recognises the mistake, the error says how to write the number.
func notNumber(path string, n ast.Node, want string) error {
	switch text := scalar(n); {
	case comma.MatchString(text):
		return fmt.Errorf("%s: write a number with a dot, as in %s", describe(path, n), strings.Replace(text, ",", ".", 1))
	case underlined.MatchString(text):
		return fmt.Errorf("%s: write %s", describe(path, n), strings.ReplaceAll(text, "_", ""))
	}
	return fmt.Errorf("%s: want %s%s", describe(path, n), want, several(n))
}

// integer returns a node's value as a sign and a magnitude.
func integer(path string, n ast.Node, want string) (negative bool, v uint64, err error) {
	text := dashes.Replace(scalar(n))
	if !whole.MatchString(text) {
		return false, 0, notNumber(path, n, want)
	}
	negative = text[0] == '-'
	text = strings.TrimLeft(text, "+-")
	base := 10
	if len(text) > 2 && text[1] > '9' {
		base = map[byte]int{'o': 8, 'x': 16}[text[1]]
		text = text[2:]
	}
	v, err = strconv.ParseUint(text, base, 64)
	if err != nil {
		return false, 0, fmt.Errorf("%s: want %s", describe(path, n), want)
	}
	return negative && v > 0, v, nil
}

// wholeNumber returns a node's value, which must fit an int32.
func wholeNumber(path string, n ast.Node) (int, error) {
	negative, v, err := integer(path, n, "a whole number")
	switch {
	case err != nil:
		return 0, err
	case v > math.MaxInt32:
		return 0, fmt.Errorf("%s %s is out of range: at most %d", path, n.GetToken().Value, maxCount)
	case negative:
		return -int(v), nil
	}
	return int(v), nil
}

// realNumber returns a node's value as a finite float32.
func realNumber(path string, n ast.Node) (float32, error) {
	text := dashes.Replace(scalar(n))
	if !decimal.MatchString(text) {
		return 0, notNumber(path, n, "a finite number")
	}
	// Parse with 32 bits: parsing as float64 first would round twice.
	v, err := strconv.ParseFloat(text, 32)
	if err != nil {
		return 0, fmt.Errorf("%s %s: too large for a float32", path, clip(text))
	}
	if v == 0 {
		v = 0 // avoid −0: it would change the recipe's hash, but not the arithmetic
	}
	return float32(v), nil
}

func seedOf(path string, n ast.Node) (uint64, error) {
	const want = "a whole number from 0 to 18446744073709551615"
	negative, v, err := integer(path, n, want)
	if err == nil && negative {
		err = fmt.Errorf("%s: want %s", describe(path, n), want)
	}
	return v, err
}

// truth reads a node that is true or false.
func truth(path string, n ast.Node) (bool, error) {
	switch strings.ToLower(scalar(n)) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%s: want true or false", describe(path, n))
}
