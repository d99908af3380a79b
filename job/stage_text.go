package job

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/lists"
)

// A stageKey is a key of a stage. read sets its field; a value that names the default leaves it zero.
type stageKey struct {
	Key
	versions
	written func(s Stage) string // the value as YAML, or "" for the default
	read    func(s *Stage, path string, n ast.Node) error
}

var stageKeys = []stageKey{
	{
		Key{"epochs", "number, above 0", "the rest of the job, in the last stage", "Length of the stage in epochs. It may be fractional, and is rounded to at least one step."},
		versions{},
		func(s Stage) string { return textIf(s.Epochs != 0, short(s.Epochs)) },
		func(s *Stage, path string, n ast.Node) (err error) {
			s.Epochs, err = aboveZero(path, n)
			return err
		},
	},
	{
		Key{"freeze", "list of names", "none", "Layers to freeze during the stage, in addition to model.freeze."},
		versions{},
		func(s Stage) string { return textIf(len(s.Freeze) > 0, quotedList(s.Freeze)) },
		func(s *Stage, path string, n ast.Node) (err error) {
			s.Freeze, err = frozenOf(path, n)
			return err
		},
	},
	{
		Key{"statistics", "batch or given", "batch", "Batch normalisation mode. given uses the running statistics without updating them, like eval() in PyTorch. Scales and biases still train."},
		versions{},
		func(s Stage) string { return s.Statistics },
		func(s *Stage, path string, n ast.Node) (err error) {
			s.Statistics, err = wordOf(path, n, "batch", StatisticsGiven)
			return err
		},
	},
	{
		Key{"lr_factor", "number, above 0", "1", "Learning rate multiplier for the stage."},
		versions{},
		func(s Stage) string { return textIf(s.LRFactor != 0, short(s.LRFactor)) },
		func(s *Stage, path string, n ast.Node) (err error) {
			if s.LRFactor, err = aboveZero(path, n); s.LRFactor == 1 {
				s.LRFactor = 0
			}
			return err
		},
	},
	{
		Key{"backbone_lr_factor", "a number above 0, or [FIRST, LAST]", "1", "Layer-wise learning rate decay: multipliers for the backbone's first and last layer, interpolated geometrically. The head keeps the full rate."},
		versions{},
		backboneFactorsText,
		readBackboneFactors,
	},
	{
		Key{"backbone_decay", "true or false", "true", "Whether weight decay applies to the backbone too, or only to the head."},
		versions{},
		func(s Stage) string { return textIf(s.NoBackboneDecay, "false") },
		func(s *Stage, path string, n ast.Node) error {
			word, err := wordOf(path, n, "true", "false")
			s.NoBackboneDecay = word != ""
			return err
		},
	},
	{
		Key{"warmup", "number, " + fraction.text, "the schedule's warm-up", "Fraction of the stage that is a linear warm-up."},
		versions{},
		func(s Stage) string { return textIf(s.Warmup != 0, short(s.Warmup)) },
		func(s *Stage, path string, n ast.Node) (err error) {
			s.Warmup, err = realNumber(path, n)
			return err
		},
	},
	{
		Key{"augment", "true, false or flip", "true", "Whether the stage uses the job's augmentation. flip uses only augment.flip."},
		versions{},
		func(s Stage) string { return s.Augment },
		func(s *Stage, path string, n ast.Node) (err error) {
			s.Augment, err = wordOf(path, n, "true", AugmentNone, AugmentFlip)
			return err
		},
	},
}

// StageKeys describes the keys of each of a job's stages.
func StageKeys() []Key {
	return lists.Map(stageKeys, func(k stageKey) Key { return k.Key })
}

func aboveZero(path string, n ast.Node) (float32, error) {
	v, err := realNumber(path, n)
	if err == nil && v <= 0 {
		err = fmt.Errorf("%s %v: want a number above 0", path, v)
	}
	return v, err
}

// wordOf reads one of some words. It returns "" for the first, which is the default.
func wordOf(path string, n ast.Node, words ...string) (string, error) {
	switch word := strings.ToLower(scalar(n)); slices.Index(words, word) {
	case -1:
		return "", fmt.Errorf("%s: want %s", describe(path, n), lists.Or(words))
	case 0:
		return "", nil
	default:
		return word, nil
	}
}

// textIf returns a text if a condition holds, else "".
func textIf(condition bool, text string) string {
	if !condition {
		return ""
	}
	return text
}

func backboneFactorsText(s Stage) string {
	f := s.BackboneLRFactor
	return textIf(f != [2]float32{}, "["+short(f[0])+", "+short(f[1])+"]")
}

func readBackboneFactors(s *Stage, path string, n ast.Node) (err error) {
	ends := []ast.Node{n, n}
	if list, ok := n.(*ast.SequenceNode); ok {
		ends = list.Values
	}
	if len(ends) != 2 {
		return fmt.Errorf("%s has %d numbers: want those of the first and the last layer, such as [0.01, 0.1]", path, len(ends))
	}
	for i, end := range ends {
		if s.BackboneLRFactor[i], err = aboveZero(path, end); err != nil {
			return within{end, err}
		}
	}
	if s.BackboneLRFactor == [2]float32{1, 1} {
		s.BackboneLRFactor = [2]float32{}
	}
	return nil
}

// frozenOf reads the layers to freeze.
func frozenOf(path string, n ast.Node) (names []string, err error) {
	nodes := []ast.Node{n}
	if list, ok := n.(*ast.SequenceNode); ok {
		nodes = list.Values
	}
	for _, n := range nodes {
		alias, starred := n.(*ast.AliasNode) // to YAML, but here a pattern such as *.bn1
		if starred {
			n = alias.Value
		}
		more, wrong := namesOf(n)
		if wrong != nil || len(more) == 0 {
			return nil, fmt.Errorf("%s: want backbone, names of layers such as [conv1, layer1], or none", describe(path, n))
		}
		if starred {
			more[0] = "*" + more[0]
		}
		names = append(names, more...)
	}
	if len(names) == 1 && names[0] == "none" {
		return nil, nil
	}
	return names, nil
}

// setStages reads the key stages.
func setStages(f *File, n ast.Node) error {
	list, ok := n.(*ast.SequenceNode)
	switch {
	case scalar(n) == "none" || ok && len(list.Values) == 0:
		f.Stages = nil
		return nil
	case !ok:
		return fmt.Errorf("%s: want a list such as [{epochs: 5, freeze: backbone}, {lr_factor: 0.1}], or none", describe("stages", n))
	}
	stages := make([]Stage, len(list.Values))
	for i, value := range list.Values {
		if err := stages[i].read(stageName(i), value, i == len(stages)-1); err != nil {
			return inside(value, err)
		}
	}
	f.Stages = stages
	return nil
}

// read reads and checks a stage. name is its place in the list.
func (s *Stage) read(name string, n ast.Node, last bool) error {
	entries, ok := entriesOf(n)
	if !ok {
		return fmt.Errorf("%s: write a stage as {epochs: 5, freeze: backbone}", describe(name, n))
	}
	given := map[string]ast.Node{}
	for _, e := range entries {
		key := scalar(e.Key)
		i := slices.IndexFunc(stageKeys, func(k stageKey) bool { return k.Name == key })
		switch path := name + "." + key; {
		case i < 0:
			return within{e.Key, unknownInStage(name, key)}
		case given[key] != nil:
			return within{e.Key, fmt.Errorf("key %q is given twice: remove one", path)}
		case e.Value == nil || e.Value.Type() == ast.NullType:
			return within{e.Key, errors.New(path + " has no value: give one, or leave the key out for its default")}
		default:
			if err := stageKeys[i].read(s, path, e.Value); err != nil {
				return inside(e.Value, err)
			}
		}
		given[key] = e.Value
	}
	key, err := s.check(name, last)
	if at := given[key]; at != nil {
		return within{at, err}
	}
	return err
}

func unknownInStage(stage, key string) error {
	names := lists.Map(stageKeys, func(k stageKey) string { return k.Name })
	return fmt.Errorf("unknown key %q: the keys of a stage are %s", clip(stage+"."+key), strings.Join(names, ", "))
}

// String returns the stage as a job file has it.
func (s Stage) String() string {
	var all []string
	for _, k := range stageKeys {
		if value := k.written(s); value != "" {
			all = append(all, k.Name+": "+value)
		}
	}
	return "{" + strings.Join(all, ", ") + "}"
}
