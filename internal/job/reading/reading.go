// Package reading describes what the files of a data set mean. A reading is a value: flags give
// it, messages print it, and a run's job file records it.
//
// An Ambiguity says that a set's files have several plausible readings. It stops the command, and
// ambiguity.go prints its questions. Commands that ask no question get a Warning in its place.
package reading

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Reading says how to read a set. Empty fields are inferred from the files.
type Reading struct {
	job.Table
	job.Layout
	// SkipBroken is set only in the offer of a table that names missing images.
	SkipBroken bool
}

// Of returns the reading of a job's data set.
func Of(s job.Source) Reading { return Reading{Table: s.Table, Layout: s.Layout} }

// Source returns s with this reading.
func (r Reading) Source(s job.Source) job.Source {
	s.Table, s.Layout = r.Table, r.Layout
	return s
}

// With returns r as it is when the flags of later follow its own on a command line.
func (r Reading) With(later Reading) Reading {
	fields := r.Fields()
	for i, f := range later.Fields() {
		if *f.Value != "" {
			*fields[i].Value = f.Next(*fields[i].Value, *f.Value)
		}
	}
	r.SkipBroken = r.SkipBroken || later.SkipBroken
	return r
}

// Without returns r without all that given decides.
func (r Reading) Without(given Reading) Reading {
	r = r.withoutContradictions(given)
	fields := r.Fields()
	for i, f := range given.Fields() {
		if *f.Value != "" && (!f.addsUp() || *f.Value == job.TableNone || *f.Value == *fields[i].Value) {
			*fields[i].Value = ""
		}
	}
	if given.Path != "" || given.LabelPattern != "" {
		r.Path, r.LabelPattern = "", ""
	}
	if given.GroupColumn != "" || given.GroupPattern != "" {
		r.GroupColumn, r.GroupPattern = "", ""
	}
	return r
}

// OfSets returns r without the flags that also apply to single images.
func (r Reading) OfSets() Reading {
	r.Intensity, r.Bands = "", ""
	return r
}

// WithValues returns r with the parts of v that it lacks.
func (r Reading) WithValues(v job.Values) Reading {
	r.Intensity, r.Bands = cmp.Or(r.Intensity, v.Intensity.String()), cmp.Or(r.Bands, v.Bands.String())
	return r
}

// Arguments returns the flags and values that give r.
func (r Reading) Arguments() (args []string) {
	for _, f := range r.Fields() {
		if *f.Value != "" {
			args = append(args, "--"+f.Flag, *f.Value)
		}
	}
	if r.SkipBroken {
		args = append(args, "--skip-broken")
	}
	return args
}

// String returns the arguments, quoted for a shell.
func (r Reading) String() string { return platform.Command(r.Arguments()...) }

// Check returns an error if a field that takes one of some words has another. Job files check that
// when they are read. It also rejects flags that contradict --target-column.
func (r Reading) Check() error {
	marks := []string{job.MarkAbsent, job.MarkPresent, job.MarkSkip}
	words := map[*string][]string{&r.Blank: marks, &r.Uncertain: marks, &r.Spelling: {job.SpellingExact, job.SpellingLoose}}
	for _, f := range r.Fields() {
		if valid := words[f.Value]; valid != nil && *f.Value != "" && !slices.Contains(valid, *f.Value) {
			return fmt.Errorf("--%s %q: choose one of %s", f.Flag, *f.Value, strings.Join(valid, ", "))
		}
	}
	if _, err := r.Values(); err != nil {
		return fmt.Errorf("--%w", err)
	}
	return r.checkTargets()
}

// Unused returns a note if r has flags that cannot change a built-in or imported set.
func (r Reading) Unused() notice.List {
	r.GroupColumn, r.GroupPattern, r.Corrections = "", "", ""
	if r == (Reading{}) {
		return nil
	}
	return notice.List{notice.Notef("flags_without_effect", "`%s` has no effect on a built-in or imported data set", r).Advise("name the original files instead")}
}

// Between returns the text between the labels of a cell for a value of --label-separator, "" if there is none.
func Between(separator string) string {
	switch separator {
	case job.SeparatorNone:
		return ""
	case job.SeparatorSpace:
		return " "
	}
	return separator
}

// Pattern compiles the value of --label-pattern or --group-pattern. The result returns what the first
// group finds in a path, or "".
func Pattern(flag, expression string) (func(path string) string, error) {
	re, err := regexp.Compile(expression)
	if err != nil || re.NumSubexp() == 0 {
		return nil, fmt.Errorf("%s %s: want a regular expression with the wanted part in parentheses, such as '([a-z]+)_'", flag, platform.Quote(expression))
	}
	return func(path string) string {
		if found := re.FindStringSubmatch(path); found != nil {
			return found[1]
		}
		return ""
	}, nil
}
