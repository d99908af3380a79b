package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/target"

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
	at                map[string]sweepNode // of the given keys; "" is the section
}

// newSearch returns a section with its defaults.
func newSearch(at sweepNode) *search {
	return &search{metric: MetricAccuracy, seed: 1, factor: 3, minEpochs: 1, at: map[string]sweepNode{"": at}}
}

// sweepNode is a node in a file or in an override.
type sweepNode struct {
	source string
	node   ast.Node
}

func (p sweepNode) errorf(format string, args ...any) error {
	return p.wrap(fmt.Errorf(format, args...))
}

// wrap puts the position before an error, which may be nil.
func (p sweepNode) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", position(p.source, p.node.GetToken()), err)
}

// each calls do for the entries of a mapping.
func (p sweepNode) each(path string, do func(name string, key, value sweepNode) error) error {
	entries, ok := entriesOf(p.node)
	if !ok {
		return p.errorf("%s: want key: value lines, as in examples/sweep.yaml", describe(path, p.node))
	}
	seen := map[string]bool{}
	for _, e := range entries {
		name, key := scalar(e.Key), sweepNode{p.source, e.Key}
		if seen[name] {
			return key.errorf("key %q is given twice: remove one", clip(name))
		}
		seen[name] = true
		if err := do(name, key, sweepNode{p.source, e.Value}); err != nil {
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
	return s.set(strings.TrimSpace(name), sweepNode{text, node}, sweepNode{text, node})
}

func (s *search) set(name string, key, value sweepNode) error {
	if path, ok := strings.CutPrefix(name, "parameters."); ok {
		return s.vary(path, key, value)
	}
	s.at[name] = value
	return setOption(s.options(), "sweep.", name, key, value)
}

// An option is a key of a sweep, or of a range in it.
type option struct {
	Key
	set func(path string, value sweepNode) error
}

// options lists the keys of the section sweep.
func (s *search) options() []option {
	return []option{
		wordOption("method", &s.method, "grid, or random with sweep.trials", "Hyperparameter search method. grid runs all combinations, and random samples some. halving (successive halving) does either, and stops the worse trials early.", methodGrid, methodRandom, methodHalving),
		wordOption("metric", &s.metric, "as for early_stop.metric", "Metric that ranks the trials on the validation split, or on the test split if there is none.", target.MetricNames()...),
		wholeOption("trials", &s.trials, 1, MaxTrials, "all combinations", "Number of combinations to sample, without replacement."),
		optionOf(Key{"seed", wholeKind(0, maxCount), fmt.Sprint(s.seed), "Random seed for sampling. A larger sweep with the same seed begins with the same trials."}, &s.seed, seedOf),
		wholeOption("factor", &s.factor, 2, MaxTrials, fmt.Sprint(s.factor), "Reduction factor N of halving, which keeps one in N trials and trains them N times as long."),
		wholeOption("min_epochs", &s.minEpochs, 1, maxCount, fmt.Sprint(s.minEpochs), "Epoch after which halving first compares the trials."),
		{Key{"parameters", "mapping", "required", "Search space: job keys, each with a list of values such as [64, 128] or a range such as {min: 1, max: 5}."}, func(path string, value sweepNode) error { return value.each(path, s.vary) }},
	}
}

// setOption sets the option with a name. prefix is the path before the name.
func setOption(options []option, prefix, name string, key, value sweepNode) error {
	var names []string
	for _, o := range options {
		if o.Name == name {
			return o.set(prefix+name, value)
		}
		names = append(names, o.Name)
	}
	return key.errorf("unknown key %q: the keys here are %s", clip(prefix+name), strings.Join(names, ", "))
}

func optionOf[T any](k Key, field *T, read func(string, ast.Node) (T, error)) option {
	return option{k, func(path string, value sweepNode) (err error) {
		*field, err = read(path, value.node)
		return value.wrap(err)
	}}
}

func wordOption(name string, field *string, initial, meaning string, words ...string) option {
	return optionOf(Key{name, lists.Or(words), initial, meaning}, field, func(path string, n ast.Node) (string, error) {
		if !slices.Contains(words, scalar(n)) {
			return "", fmt.Errorf("%s: want %s", describe(path, n), strings.Join(words, " or "))
		}
		return scalar(n), nil
	})
}

func wholeOption(name string, field *int, low, high int, initial, meaning string) option {
	return optionOf(Key{name, wholeKind(low, high), initial, meaning}, field, func(path string, n ast.Node) (int, error) {
		v, err := wholeNumber(path, n)
		return v, cmp.Or(err, inRange(path, v, low, high))
	})
}

// vary reads the values of a job's key. An override replaces those of the file.
func (s *search) vary(path string, key, value sweepNode) (err error) {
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
		return value.each(path, func(name string, key, value sweepNode) error { return s.vary(path+"."+name, key, value) })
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
