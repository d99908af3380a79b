package job

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"convoy/internal/text/suggest"
)

// key describes one key of a job file: the field that it sets and its valid
// values.
type key struct {
	path  string
	text  func(f *File) *string // the field of a text key, else nil
	get   func(f *File) any     // the value; nil for a list
	set   func(f *File, n ast.Node) error
	check func(f *File) error // checks the key's own range; errors have no position
}

// keys lists all keys of a job file, in the order in which YAML writes them.
var keys = []key{
	textKey("name", func(f *File) *string { return &f.Name }, checkName),
	textKey("model.name", func(f *File) *string { return &f.Model }, checkModel),
	boolKey("model.auxiliary", func(f *File) *bool { return &f.Auxiliary }),
	textKey("model.init", func(f *File) *string { return &f.Init }, func(f *File) error { return checkInit(f.Init) }),
	{path: "model.layers", set: setLayers, check: func(f *File) error { _, err := networkOf(f.Layers); return err }},
	textKey("data.name", func(f *File) *string { return &f.Data.Name }, checkDataName),
	pathKey("data.dir", func(f *File) *string { return &f.Data.Dir }, noCheck),
	wholeKey("data.window", func(f *File) *int { return &f.Data.Window }, 0, maxDataWindow),
	textKey("data.test_split", func(f *File) *string { return &f.Data.TestSplit }, checkTestSplit),
	{path: "input.resize", get: func(f *File) any { return f.Input.resize() }, set: setResize, check: checkResize},
	wholeKey("input.pad", func(f *File) *int { return &f.Input.Pad }, 0, maxPad),
	textKey("input.normalize", func(f *File) *string { return &f.Input.Normalize }, func(f *File) error { return checkNormalize(f.Input.Normalize) }),
	floatKey("input.low", func(f *File) *float32 { return &f.Input.Low }, finite, "such as 0"),
	floatKey("input.high", func(f *File) *float32 { return &f.Input.High }, finite, "such as 1"),
	{path: "augment.flip", get: func(f *File) any { return f.Augment.flip() }, set: setFlip, check: checkFlip},
	wholeKey("augment.crop", func(f *File) *int { return &f.Augment.Crop }, 0, maxPad),
	wholeKey("augment.shift", func(f *File) *int { return &f.Augment.Shift }, 0, maxPad),
	jitterKey("augment.brightness", func(f *File) *float32 { return &f.Augment.Brightness }),
	jitterKey("augment.contrast", func(f *File) *float32 { return &f.Augment.Contrast }),
	jitterKey("augment.saturation", func(f *File) *float32 { return &f.Augment.Saturation }),
	wholeKey("augment.cutout", func(f *File) *int { return &f.Augment.Cutout }, 0, maxInputSide),
	wholeKey("epochs", func(f *File) *int { return &f.Epochs }, 1, maxCount),
	wholeKey("batch", func(f *File) *int { return &f.Batch }, 1, maxCount),
	{path: "micro_batches", get: func(f *File) any { return f.MicroBatches }, set: setWhole("micro_batches", func(f *File) *int { return &f.MicroBatches }), check: func(f *File) error {
		return checkMicroBatches(f.MicroBatches)
	}},
	{path: "seed", get: func(f *File) any { return f.Seed }, set: setSeed, check: func(*File) error { return nil }},
	textKey("algorithm", func(f *File) *string { return &f.Algorithm }, func(f *File) error { return checkAlgorithm(f.Algorithm) }),
	textKey("loss", func(f *File) *string { return &f.Loss }, func(f *File) error { return checkLoss(f.Loss) }),
	floatKey("label_smoothing", func(f *File) *float32 { return &f.LabelSmoothing }, fraction, "from 0 to below 1"),
	boolKey("evaluation.flip", func(f *File) *bool { return &f.Evaluation.Flip }),
	wholeKey("evaluation.shift", func(f *File) *int { return &f.Evaluation.Shift }, 0, maxPad),
	textKey("evaluation.views", func(f *File) *string { return &f.Evaluation.Views }, checkViews),
	wholeKey("early_stop.patience", func(f *File) *int { return &f.EarlyStop.Patience }, 0, maxCount),
	floatKey("early_stop.min_delta", func(f *File) *float32 { return &f.EarlyStop.MinDelta }, notNegative, "0 or more"),
	textKey("early_stop.metric", func(f *File) *string { return &f.EarlyStop.Metric }, checkStopMetric),
	textKey("optimizer.type", func(f *File) *string { return &f.Optimizer.Type }, func(*File) error { return nil }), // optim.Check knows the types
	floatKey("optimizer.lr", func(f *File) *float32 { return &f.Optimizer.LR }, positive, "above 0"),
	floatKey("optimizer.momentum", func(f *File) *float32 { return &f.Optimizer.Momentum }, fraction, "from 0 to below 1"),
	boolKey("optimizer.nesterov", func(f *File) *bool { return &f.Optimizer.Nesterov }),
	floatKey("optimizer.weight_decay", func(f *File) *float32 { return &f.Optimizer.WeightDecay }, notNegative, "0 or more"),
	boolKey("optimizer.decay_biases", func(f *File) *bool { return &f.Optimizer.DecayBiases }),
	floatKey("optimizer.clip_norm", func(f *File) *float32 { return &f.Optimizer.ClipNorm }, notNegative, "above 0, or 0 for no clipping"),
	optionalKey("optimizer.beta1", func(f *File) *Optional { return &f.Optimizer.Beta1 }, fraction, "from 0 to below 1"),
	optionalKey("optimizer.beta2", func(f *File) *Optional { return &f.Optimizer.Beta2 }, fraction, "from 0 to below 1"),
	optionalKey("optimizer.epsilon", func(f *File) *Optional { return &f.Optimizer.Epsilon }, positive, "above 0"),
	optionalKey("optimizer.bias.lr_factor", func(f *File) *Optional { return &f.Optimizer.Bias.LRFactor }, notNegative, "0 or more"),
	optionalKey("optimizer.bias.weight_decay", func(f *File) *Optional { return &f.Optimizer.Bias.WeightDecay }, notNegative, "0 or more"),
	optionalKey("optimizer.scale.lr_factor", func(f *File) *Optional { return &f.Optimizer.Scale.LRFactor }, notNegative, "0 or more"),
	optionalKey("optimizer.scale.weight_decay", func(f *File) *Optional { return &f.Optimizer.Scale.WeightDecay }, notNegative, "0 or more"),
	floatKey("average.decay", func(f *File) *float32 { return &f.Optimizer.Average.Decay }, fraction, "from 0 to below 1"),
	wholeKey("average.ramp", func(f *File) *int { return &f.Optimizer.Average.Ramp }, 0, maxRamp),
	boolKey("average.lookahead", func(f *File) *bool { return &f.Optimizer.Average.Lookahead }),
	wholeKey("average.every", func(f *File) *int { return &f.Optimizer.Average.Every }, 0, maxCount),
	textKey("schedule.type", func(f *File) *string { return &f.Schedule.Type }, checkScheduleType),
	{path: "schedule.milestones", set: setMilestones, check: checkMilestones},
	wholeKey("schedule.every", func(f *File) *int { return &f.Schedule.Every }, 0, maxCount),
	floatKey("schedule.gamma", func(f *File) *float32 { return &f.Schedule.Gamma }, func(v float32) bool { return v > 0 && v <= 1 }, "above 0 and at most 1"),
	floatKey("schedule.final_lr", func(f *File) *float32 { return &f.Schedule.FinalLR }, notNegative, "0 or more"),
	wholeKey("schedule.warmup_epochs", func(f *File) *int { return &f.Schedule.WarmupEpochs }, 0, maxCount),
	wholeKey("schedule.warmup_steps", func(f *File) *int { return &f.Schedule.WarmupSteps }, 0, maxCount),
	wholeKey("schedule.scale_batch", func(f *File) *int { return &f.Schedule.ScaleBatch }, 0, maxCount),
	optionalKey("schedule.warmup_from", func(f *File) *Optional { return &f.Schedule.WarmupFrom }, fraction, "from 0 to below 1"),
	textKey("wire.format", func(f *File) *string { return &f.Wire.Format }, func(f *File) error { return checkWireFormat(f.Wire.Format) }),
	wholeKey("wire.unit", func(f *File) *int { return &f.Wire.Unit }, 0, maxMicroBatches),
	wholeKey("simulate_compute_ms", func(f *File) *int { return &f.SimulateComputeMS }, 0, int(MaxSimulate.Milliseconds())),
	wholeKey("workers.min", func(f *File) *int { return &f.Workers.Min }, 1, maxWorkers),
	wholeKey("workers.max", func(f *File) *int { return &f.Workers.Max }, 0, maxWorkers),
	wholeKey("checkpoint.every", func(f *File) *int { return &f.Checkpoint.Every }, 0, maxCount),
	wholeKey("checkpoint.keep", func(f *File) *int { return &f.Checkpoint.Keep }, 1, 1<<16),
	textKey("checkpoint.best", func(f *File) *string { return &f.Checkpoint.Best }, checkBest),
	wholeKey("priority", func(f *File) *int { return &f.Priority }, -100, 100),
	floatKey("audit", func(f *File) *float32 { return &f.Audit }, func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1: the share of the blocks that a second worker computes too"),
	{path: "tags", set: setTags, check: func(f *File) error { return Labels{Tags: f.Labels.Tags}.Check() }},
	{path: "notes", text: func(f *File) *string { return &f.Labels.Notes }, set: setNotes, check: func(f *File) error { return Labels{Notes: f.Labels.Notes}.Check() }},
}

// setText sets the value of a text key.
func (k *key) setText(f *File, value string) {
	if k.path == "model.name" {
		f.setModel(value, nil)
		return
	}
	*k.text(f) = value
}

// setModel changes the network. A job that is named after its model is renamed
// too.
func (f *File) setModel(name string, layers []Layer) {
	if f.Name == f.Model {
		f.Name = name
	}
	f.Model, f.Layers = name, layers
}

func textKey(path string, field func(*File) *string, check func(*File) error) key {
	k := key{path: path, text: field, get: getter(field), check: check}
	k.set = func(f *File, n ast.Node) error {
		s, ok := n.(*ast.StringNode)
		if !ok {
			return fmt.Errorf("%s: want text; if it is meant as text put it in quotes%s", describe(path, n), several(n))
		}
		k.setText(f, s.Value)
		return nil
	}
	return k
}

func wholeKey(path string, field func(*File) *int, low, high int) key {
	return key{path: path, get: getter(field), set: setWhole(path, field), check: func(f *File) error {
		if v := *field(f); v < low || v > high {
			return fmt.Errorf("%s %d: want %d to %d", path, v, low, high)
		}
		return nil
	}}
}

func setWhole(path string, field func(*File) *int) func(*File, ast.Node) error {
	return func(f *File, n ast.Node) error {
		v, err := wholeNumber(path, n)
		if err == nil {
			*field(f) = v
		}
		return err
	}
}

func floatKey(path string, field func(*File) *float32, fine func(float32) bool, want string) key {
	set := func(f *File, n ast.Node) error {
		v, err := realNumber(path, n)
		if err == nil {
			*field(f) = v
		}
		return err
	}
	return key{path: path, get: getter(field), set: set, check: func(f *File) error {
		v := *field(f)
		if !fine(v) || !finite(v) {
			return fmt.Errorf("%s %v: want a finite number %s", path, v, want)
		}
		return nil
	}}
}

func boolKey(path string, field func(*File) *bool) key {
	return key{path: path, get: getter(field), check: func(*File) error { return nil }, set: func(f *File, n ast.Node) error {
		v, err := truth(path, n)
		if err == nil {
			*field(f) = v
		}
		return err
	}}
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

// shorthands lists the groups that may be written as one text, with the key
// that the text sets: data: digits means data: {name: digits}.
var shorthands = map[string]string{"model": "model.name", "data": "data.name", "optimizer": "optimizer.type", "schedule": "schedule.type", "wire": "wire.format"}

// lookup returns the key with this path, or nil.
func lookup(path string) *key {
	for i := range keys {
		if keys[i].path == path {
			return &keys[i]
		}
	}
	return nil
}

// group returns path if keys lie under it, else "".
func group(path string) string {
	for _, k := range keys {
		if strings.HasPrefix(k.path, path+".") {
			return path
		}
	}
	return ""
}

// children lists the names directly under a prefix such as "" or "optimizer.".
func children(prefix string) []string {
	var names []string
	for _, k := range keys {
		if rest, ok := strings.CutPrefix(k.path, prefix); ok {
			name, _, _ := strings.Cut(rest, ".")
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// unknown returns the error for a key that does not exist under prefix.
func unknown(path, prefix string) error {
	if remedy := cmp.Or(Absent(path), Absent(strings.TrimPrefix(path, prefix))); remedy != "" {
		return fmt.Errorf("unknown key %q: %s", clip(path), remedy)
	}
	if best := nearest(path, prefix); best != "" {
		return fmt.Errorf("unknown key %q, did you mean %q?", clip(path), best)
	}
	return fmt.Errorf("unknown key %q: the keys here are %s", clip(path), strings.Join(children(prefix), ", "))
}

// nearest returns the existing key that the user probably meant by path, or "".
// At the top level it also finds keys of groups by their last name, such as lr.
func nearest(path, prefix string) string {
	if len(path) > 64 {
		return ""
	}
	if key := meantUnder(path, prefix); key != "" {
		return key
	}
	var names []string
	meant := map[string]string{} // the first key of each name
	offer := func(name, key string) {
		if meant[name] == "" {
			names, meant[name] = append(names, name), key
		}
	}
	for _, name := range children(prefix) {
		offer(name, prefix+name)
	}
	if prefix == "" {
		for _, k := range keys {
			offer(k.path, k.path)
			offer(k.path[strings.LastIndexByte(k.path, '.')+1:], k.path)
		}
	}
	return meant[suggest.Closest(strings.TrimPrefix(path, prefix), names)]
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
		remedy = "between double quotes a backslash means another character, so write a path without quotes"
	}
	var at yaml.Error
	if errors.As(err, &at) {
		return fmt.Errorf("%s: not valid YAML (%s): %s", position(filename, at.GetToken()), at.GetMessage(), remedy)
	}
	return fmt.Errorf("%s: not valid YAML (%w): %s", filename, err, remedy)
}

func finite(v float32) bool { return !math.IsNaN(float64(v)) && !math.IsInf(float64(v), 0) }

func positive(v float32) bool { return v > 0 }

func notNegative(v float32) bool { return v >= 0 }

func fraction(v float32) bool { return v >= 0 && v < 1 }
