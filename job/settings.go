package job

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"sync"

	"convoy/internal/lists"
)

// A Setting reads one key from resolved job files, the output of File.YAML. That form is so
// regular that it needs no YAML parser, which would be too slow for a list of all jobs.
type Setting struct {
	Key string // such as optimizer.lr
	// Zero has the type of the values: string, bool, int, uint64 or float32. It is nil for lists.
	Zero any

	short   string // the group's name, if the file may have that instead of Key
	initial string // the default
}

// Settings lists the keys of a job file, without tags, notes, record, effort and plan_for. Do not change the result.
func Settings() []Setting { return settings() }

// spelledOut returns Default with values in the fields whose zero value stands for a default.
func spelledOut() File {
	f := Default()
	f.Model, f.Optimizer.Type, f.Evaluation.Views, f.EarlyStop.Metric = Listed, OptimizerSGD, ViewsAlways, MetricAccuracy
	f.Sampling, f.Precision = SamplingUniform, PrecisionFloat32
	f.Optimizer.Bias.LRFactor, f.Optimizer.Scale.LRFactor = Given(1), Given(1)
	return f
}

// isDigest reports whether a run writes the key, to identify an input. People neither write nor compare these.
func (k key) isDigest() bool {
	return strings.HasPrefix(k.path, "model.loaded.") || k.path == "data.corrected" || k.path == "data.skipped" || k.path == "data.rules"
}

var settings = sync.OnceValue(func() (all []Setting) {
	f := spelledOut()
	for _, k := range keys {
		if k.path == "tags" || k.path == "notes" || k.path == "record" || k.path == "effort" || k.path == "plan_for" || k.path == "max_steps" || k.isDigest() {
			continue
		}
		s := Setting{Key: k.path}
		if group, _, _ := strings.Cut(k.path, "."); shorthands[group] == k.path {
			s.short = group
		}
		if k.get != nil {
			s.Zero, s.initial = k.get(&File{}), textOf(k.get(&f))
		}
		if s.Zero == (Optional{}) {
			s.Zero = float32(0)
		}
		all = append(all, s)
	}
	return all
})

func textOf(value any) string {
	switch o, optional := value.(Optional); {
	case !optional:
		return fmt.Sprint(value)
	case o.given:
		return short(o.value)
	}
	return ""
}

// Name returns the shortest way to write the key: model for model.name.
func (s Setting) Name() string { return cmp.Or(s.short, s.Key) }

// In returns the value in a resolved file, or else the default, or else "".
func (s Setting) In(resolved []byte) string {
	return s.from(func(key string) []byte {
		for path, value := range valuesIn(resolved) {
			if string(path) == key {
				return value
			}
		}
		return nil
	})
}

// SettingsIn returns what In returns for each of Settings, but reads the file only once.
func SettingsIn(resolved []byte) []string {
	given := make(map[string][]byte, 32)
	for path, value := range valuesIn(resolved) {
		given[string(path)] = value
	}
	return lists.Map(settings(), func(s Setting) string { return s.from(func(key string) []byte { return given[key] }) })
}

// from returns the setting's value. given returns what the file has under a key.
func (s Setting) from(given func(key string) []byte) string {
	value := string(given(s.Name()))
	if value == "" && s.short != "" {
		value = string(given(s.Key))
	}
	if text, err := strconv.Unquote(value); err == nil {
		value = text
	}
	if value != "" {
		return value
	}
	switch s.Key { // these defaults depend on another key
	case "checkpoint.best":
		return File{EarlyStop: EarlyStop{Metric: string(given("early_stop.metric"))}}.BestBy()
	case "optimizer.beta1", "optimizer.beta2", "optimizer.epsilon":
		return textOf(lookup(s.Key).get(&File{Optimizer: Optimizer{Type: string(given("optimizer.type"))}.canonical()}))
	}
	return s.initial
}

// valuesIn returns the dotted keys and the values of a resolved file, as they are written. A
// key is valid until the next one. The lines of a list make one value.
func valuesIn(resolved []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(path, value []byte) bool) {
		path := make([]byte, 0, 64)
		starts := make([]int, 1, 8) // where in path the name of each depth starts
		var list []byte
		for line := range bytes.Lines(resolved) {
			body := bytes.TrimLeft(line, " ")
			if item, ok := bytes.CutPrefix(body, []byte("- ")); ok {
				list = append(append(list, ", "...), bytes.TrimSpace(item)...)
				continue
			}
			if list != nil && !yield(bytes.TrimSuffix(path, []byte(".")), list[2:]) {
				return
			}
			depth := min(len(starts)-1, (len(line)-len(body))/2)
			name, value, _ := bytes.Cut(body, []byte(":"))
			path, starts, list = append(path[:starts[depth]], name...), starts[:depth+1], nil
			if value = bytes.TrimSpace(value); len(value) == 0 {
				path = append(path, '.')
				starts = append(starts, len(path))
			} else if !yield(path, value) {
				return
			}
		}
	}
}
