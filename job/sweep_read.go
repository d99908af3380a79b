package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

const (
	methodGrid    = "grid"
	methodRandom  = "random"
	methodHalving = "halving"
)

// search is the section sweep of a file.
type search struct {
	method, metric    string
	trials            int // to draw; 0 means the whole grid
	seed              uint64
	factor, minEpochs int
	parameters        []parameter
	at                map[string]place // of the given keys; "" is the section
}

// place is a node in a file or in an override.
type place struct {
	source string
	node   ast.Node
}

func (p place) errorf(format string, args ...any) error { return p.wrap(fmt.Errorf(format, args...)) }

// wrap puts the position before an error, which may be nil.
func (p place) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", position(p.source, p.node.GetToken()), err)
}

// each calls do for the entries of a mapping.
func (p place) each(path string, do func(name string, key, value place) error) error {
	entries, ok := entriesOf(p.node)
	if !ok {
		return p.errorf("%s: want key: value lines, as in examples/sweep.yaml", describe(path, p.node))
	}
	seen := map[string]bool{}
	for _, e := range entries {
		name, key := scalar(e.Key), place{p.source, e.Key}
		if seen[name] {
			return key.errorf("key %q is given twice: remove one", clip(name))
		}
		seen[name] = true
		if err := do(name, key, place{p.source, e.Value}); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) override(text string) error {
	name, value, _ := strings.Cut(strings.TrimPrefix(text, "sweep."), "=")
	node, err := parseValue(strings.TrimSpace(value))
	if err != nil {
		return fmt.Errorf("%s: %w: write KEY=VALUE, for example sweep.trials=9", text, err)
	}
	return s.set(strings.TrimSpace(name), place{text, node}, place{text, node})
}

func (s *search) set(name string, key, value place) (err error) {
	if path, ok := strings.CutPrefix(name, "parameters."); ok {
		return s.vary(path, key, value)
	}
	s.at[name] = value
	switch path := "sweep." + name; name {
	case "parameters":
		return value.each(path, s.vary)
	case "method":
		s.method, err = oneOf(path, value.node, methodGrid, methodRandom, methodHalving)
	case "metric":
		s.metric, err = oneOf(path, value.node, MetricAccuracy, MetricLoss)
	case "trials":
		s.trials, err = wholeIn(path, value.node, 1, MaxTrials)
	case "factor":
		s.factor, err = wholeIn(path, value.node, 2, MaxTrials)
	case "min_epochs":
		s.minEpochs, err = wholeIn(path, value.node, 1, maxCount)
	case "seed":
		var f File
		err = setSeed(&f, value.node)
		s.seed = f.Seed
	default:
		return key.errorf("unknown key %q: the keys here are method, metric, trials, seed, factor, min_epochs, parameters", clip(path))
	}
	return value.wrap(err)
}

func oneOf(path string, n ast.Node, words ...string) (string, error) {
	if !slices.Contains(words, scalar(n)) {
		return "", fmt.Errorf("%s: want %s", describe(path, n), strings.Join(words, " or "))
	}
	return scalar(n), nil
}

func wholeIn(path string, n ast.Node, low, high int) (int, error) {
	v, err := wholeNumber(path, n)
	if err == nil && (v < low || v > high) {
		err = fmt.Errorf("%s %d: want %d to %d", path, v, low, high)
	}
	return v, err
}

// vary reads the values of a job's key. An override replaces those of the file.
func (s *search) vary(path string, key, value place) (err error) {
	p := parameter{path: path, at: value}
	list, isList := value.node.(*ast.SequenceNode)
	_, isMapping := entriesOf(value.node)
	switch {
	case lookup(path) == nil && group(path) == "":
		return key.wrap(unknown(path, ""))
	case isList:
		err = p.readList(list.Values)
	case !isMapping:
		return value.errorf("%s: want a list such as [1, 2] or a range such as {min: 1, max: 2}; a fixed value belongs outside of sweep", describe(path, value.node))
	case lookup(path) == nil:
		return value.each(path, func(name string, key, value place) error { return s.vary(path+"."+name, key, value) })
	default:
		err = p.readRange()
	}
	switch i := slices.IndexFunc(s.parameters, func(q parameter) bool { return q.key() == p.key() }); {
	case i < 0:
		s.parameters = append(s.parameters, p)
	case s.parameters[i].at.source == value.source:
		return key.errorf("key %q is given twice: remove one", p.key())
	default:
		s.parameters[i] = p
	}
	return err
}

// check checks the keys against each other, and against the overrides of the job.
func (s *search) check(base File) error {
	switch {
	case len(s.parameters) == 0:
		return s.at[""].errorf("the sweep varies nothing: give sweep.parameters, such as optimizer.lr: [0.01, 0.1]")
	case s.method == methodGrid && s.trials > 0:
		return s.at["trials"].errorf("a grid has a trial for each combination: leave out sweep.trials, or take method random")
	case s.method == methodRandom && s.trials == 0:
		return s.at["method"].errorf("a random search needs a number of trials: give sweep.trials")
	case s.at["seed"].node != nil && s.trials == 0:
		return s.at["seed"].errorf("sweep.seed is for random draws: give sweep.trials, or leave it out")
	}
	if at := cmp.Or(s.at["factor"], s.at["min_epochs"]); at.node != nil && s.method != methodHalving {
		return at.errorf("sweep.factor and sweep.min_epochs are for method halving: take that, or leave them out")
	}
	for _, p := range s.parameters {
		if base.Overridden(p.key()) {
			return base.Errorf(p.key(), "the sweep varies %s: give it other values with --set \"sweep.parameters.%[1]s=[A, B]\"", p.path)
		}
	}
	return nil
}

// several returns a remedy to append if a list or a range stands where one value belongs.
func several(n ast.Node) string {
	entries, _ := entriesOf(n)
	if n.Type() == ast.SequenceType || slices.ContainsFunc(entries, func(e *ast.MappingValueNode) bool { return scalar(e.Key) == "min" }) {
		return "; to try several values, give them in sweep.parameters: see `coordinator job sweep --help`"
	}
	return ""
}
