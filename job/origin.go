package job

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/internal/jobfacts"
	"convoy/internal/migrate"
)

// Origin says where a value comes from.
type Origin string

// These are the origins, in their order of precedence.
const (
	OriginTyped    Origin = "typed"     // the job file, an override or a flag
	OriginMaxSteps Origin = "max_steps" // the shortening of a job to a trial
	OriginAuto     Origin = "auto"      // the comparison of networks for the model auto
	OriginPlan     Origin = "plan"      // the machines of plan_for
	OriginEffort   Origin = "effort"    // the level of effort
	OriginRun      Origin = "run"       // the training of the run that the weights come from
	OriginWeights  Origin = "weights"   // how pretrained weights were published, and the defaults of fine-tuning
	OriginData     Origin = "data"      // the data set's size, labels or files
	OriginModel    Origin = "model"     // the model's tuned defaults
	OriginDefault  Origin = "default"   // the general default
)

// rank is higher for an origin that takes precedence. The last two are equal: a rule may replace
// a value of either origin with one of the other.
func (o Origin) rank() int {
	return slices.Index([]Origin{OriginData, OriginWeights, OriginRun, OriginEffort, OriginPlan, OriginAuto, OriginMaxSteps, OriginTyped}, o)
}

// Origin returns where the value of a key comes from.
func (f File) Origin(key string) Origin {
	if f.Gives(key) {
		return OriginTyped
	}
	return cmp.Or(f.chosen(key), OriginDefault)
}

// A choice says how the resolver has set a key.
type choice struct {
	from Origin
	rule string // "" if a program has chosen the value
}

// chosen returns the origin with which the resolver has set a key or its group, else "".
func (f File) chosen(key string) Origin { return f.choiceOf(key).from }

func (f File) choiceOf(key string) choice {
	if f.origin == nil {
		return choice{}
	}
	return cmp.Or(f.origin.chosen[key], f.origin.chosen[parent(key)])
}

// hasChoiceOf reports whether some key has a value of this origin.
func (f File) hasChoiceOf(from Origin) bool {
	return slices.ContainsFunc(keys, func(k key) bool { return f.chosen(k.path) == from && !f.Gives(k.path) })
}

// origins records where the values of a File come from. Copies of a File share it, so clone it
// before a change.
type origins struct {
	filename   string
	read       *File             // the file before overrides and defaults
	typed      *File             // the file after overrides, but before defaults
	at         map[string]string // path of a typed key → "lenet.yaml:2:8" or the override
	overridden map[string]bool   // paths of keys that an override set
	chosen     map[string]choice // paths of keys that the resolver set

	record  bool // the file is a run's record
	trial   bool // it is a trial of a new sweep
	splits  bool // it has the settings of a data folder, and no override has replaced them
	example bool // there is no file, and the overrides change the job of ParseOverrides

	start start

	// The rules store here what they have taken from their facts. So a resolved job can be resolved again for
	// another data set without those facts, as the job of a fold is.
	inherited       *Recipe // of the run whose network and input the job has taken, or nil
	module          *module // the converted network that the job has taken, or nil
	learned         jobfacts.Facts
	cutShort        bool // max_steps has shortened the job
	mirroredClasses bool // two classes are each other's mirror images

	facts Facts // all that the resolver was given so far
}

// clone returns a copy that may be changed. o may be nil.
func (o *origins) clone() *origins {
	var n origins
	if o != nil {
		n = *o
	}
	n.at, n.overridden, n.chosen = copyOf(n.at), copyOf(n.overridden), copyOf(n.chosen)
	return &n
}

func copyOf[V any](m map[string]V) map[string]V {
	n := map[string]V{}
	maps.Copy(n, m)
	return n
}

// without returns a copy of o in which some keys do not count as typed.
func (o *origins) without(keys ...string) *origins {
	n := o.clone()
	maps.DeleteFunc(n.at, func(key, _ string) bool { return slices.Contains(keys, key) })
	return n
}

// override returns a copy of o in which text sets path. A mapping changes only the keys that it
// has, whereas a shorthand stands for its whole group.
func (o *origins) override(path, text string) *origins {
	n := o.clone()
	if short := shorthands[path]; short != "" && !strings.Contains(text, "{") {
		// Another model must not make a job download the weights that it has declined.
		maps.DeleteFunc(n.at, func(key, _ string) bool { return strings.HasPrefix(key, path+".") && key != "model.pretrained" })
		n.at[short], n.overridden[short] = text, true
	}
	n.at[path], n.overridden[path] = text, true
	n.splits = n.splits && path != "data"
	return n
}

// At returns the place where a key ("model", "data.name") got its value:
// "lenet.yaml:2:8", or the override, or the file's name if the file leaves the
// key out. It returns "" for a File that was not parsed. Packages that later
// find a value wrong begin their errors with this place.
func (f File) At(path string) string {
	if f.origin == nil {
		return ""
	}
	for p := path; p != ""; p = parent(p) {
		if at := f.origin.at[p]; at != "" {
			return at
		}
	}
	return f.origin.filename
}

// Errorf returns fmt.Errorf's error with At(path) in front.
func (f File) Errorf(path, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if at := f.At(path); at != "" {
		return fmt.Errorf("%s: %w", at, err)
	}
	return err
}

// Overridden reports whether an override set a key, not the file or a default.
func (f File) Overridden(path string) bool { return f.origin != nil && f.origin.overridden[path] }

// Gives reports whether the file or an override sets a key, or a key below it.
func (f File) Gives(key string) bool {
	if f.origin == nil {
		return false
	}
	for at := range f.origin.at {
		if at == key || strings.HasPrefix(at, key+".") {
			return true
		}
	}
	return false
}

// recognise decides whether a file that was just read is a record. Overrides have no part in that. The keys that a
// record implies count as typed, with the values that Default has given them.
func (f *File) recognise() {
	if !f.Gives("record") {
		f.origin.record = migrate.IsRecord(f.Gives)
	}
	if f.origin.record {
		for _, key := range migrate.ImpliedKeys(f.Gives) {
			f.origin.at[key] = f.origin.filename
		}
	}
	f.origin.splits = f.Gives("data.dir") || f.Gives("data.window")
	read := *f
	f.origin.read = &read
}

// Recorded reports whether f is the record of a job on a folder, such as a run's job.yaml. Such a
// file names every choice that its job made, so a default that it does not name must not change
// which examples are read.
func (f File) Recorded() bool { return f.isRecord() && f.origin.splits }

// wasParsed is false for a File that a program has put together. Its fields cannot say which of them were left open.
func (f File) wasParsed() bool { return f.origin != nil && f.origin.read != nil }

func (f File) isRecord() bool { return f.origin != nil && f.origin.record }
