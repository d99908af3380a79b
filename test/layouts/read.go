package layouts

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Result is what a program makes of a layout: a stop or a set.
type Result struct {
	Stop      string     // the error, as it is printed; empty for a set
	Questions []Question // of the stop, or the set's warnings

	Digest     string
	Classes    []string
	Examples   []Example
	LabelsFrom string
	Notes      []string
	JobFile    string // completed, as a run would store it
}

// Question is a stop or a warning.
type Question struct {
	Text   string
	Offers []string // flags, as they are printed
}

// Example is an image of a set that was read.
type Example struct {
	Number  int // that its pixels hold
	Split   string
	Classes []int32
}

// Overrides returns the job file's keys for a set's place and the flags of r.
func Overrides(root string, r reading.Reading) []string {
	overrides := []string{"model=lenet-relu", "data=" + root} // the default model would need trials
	for _, f := range r.Fields() {
		if *f.Value != "" {
			overrides = append(overrides, f.Key()+"="+*f.Value)
		}
	}
	if r.SkipBroken {
		overrides = append(overrides, "data.skip_broken=true")
	}
	return overrides
}

// Read opens a set as `train` does with the flags of r.
func Read(ctx context.Context, root string, r reading.Reading) Result {
	f, err := job.ParseOverrides(Overrides(root, r)...)
	if err != nil {
		return stopOf(err)
	}
	result := open(ctx, f)
	// Convoy may find groups in a layout, and then refuses its splits or leaves test images out. That is about leaks, and not
	// about the reading.
	refused := result.Questions == nil && strings.Contains(result.Stop, "--group-column none")
	grouped := slices.ContainsFunc(result.Notes, func(note string) bool { return strings.Contains(note, "--group-column none") })
	if r.GroupColumn == "" && r.GroupPattern == "" && (refused || grouped) {
		r.GroupColumn = job.TableNone
		return Read(ctx, root, r)
	}
	return result
}

// Resume opens the set of a run that has stored a Result's JobFile.
func Resume(ctx context.Context, jobFile string) Result {
	f, err := job.Parse([]byte("record: true\n"+jobFile), "job.yaml")
	if err != nil {
		return stopOf(err)
	}
	return open(ctx, f)
}

func open(ctx context.Context, f job.File) Result {
	set, err := prepare.Opener{}.Data(ctx, &f)
	if err != nil {
		return stopOf(err)
	}
	m := set.Manifest
	r := Result{Digest: m.Digest().String(), Classes: m.NamesOfClasses(), LabelsFrom: set.LabelsFrom, Notes: set.Notes, JobFile: string(f.YAML())}
	for _, w := range set.Warnings {
		r.Questions = append(r.Questions, questionOf(w.Finding+": "+w.Remedy(), w.Choices))
	}
	pixels := make([]byte, m.ImageBytes())
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := range m.Len(split) {
			classes := m.ClassesOf(set.Split(split).Example(i, pixels))
			r.Examples = append(r.Examples, Example{int(binary.BigEndian.Uint32(pixels)), split, classes})
		}
	}
	if err := set.Close(); err != nil {
		return stopOf(err)
	}
	return r
}

func stopOf(err error) Result {
	r := Result{Stop: printable.Error(err)}
	if ambiguity, ok := errors.AsType[*reading.Ambiguity](err); ok {
		choices := ambiguity.Choices
		for _, also := range ambiguity.Also { // leaving out files may answer the first question too
			choices = slices.Concat(choices, lists.Where(also.Choices, func(c reading.Choice) bool { return c.Add.Exclude != "" && !c.Assumed }))
		}
		r.Questions = []Question{questionOf(r.Stop, choices)}
	}
	return r
}

func questionOf(text string, choices []reading.Choice) Question {
	return Question{text, lists.Map(choices, func(c reading.Choice) string { return printable.Text(c.Add.String()) })}
}
