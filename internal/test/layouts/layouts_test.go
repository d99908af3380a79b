package layouts

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"convoy/data"
	"convoy/internal/jobs/reading"
	"convoy/internal/jobs/source"
	"convoy/internal/lists"
	"convoy/job"
)

var (
	first = flag.Int("first", 0, "the first seed")
	count = flag.Int("layouts", 300, "the number of layouts")
	keep  = flag.String("keep", "", "a folder in which to keep the layouts")
)

// rare has seeds whose difficulties seldom meet. They always run.
var rare = []int{4045, 5282, 6498, 8828, 9224, 10215, 11631}

// mostStops is the number of questions that a person will answer for one set.
const mostStops = 5

func TestLayouts(t *testing.T) {
	var plain int
	var byStops [mostStops + 1]int
	seeds := slices.Clone(rare)
	for i := range *count {
		seeds = append(seeds, *first+i)
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(seeds))) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			l, dir := generate(uint64(seed)), t.TempDir()
			if *keep != "" {
				dir = filepath.Join(*keep, strconv.Itoa(seed))
			}
			stops := mostStops
			if l.hard == nil {
				plain, stops = plain+1, 0
			}
			answers, err := l.follow(t, l.write(dir), reading.Reading{}, stops)
			if err != nil {
				t.Fatalf("difficulties %q, traits %q, %s is %q:\n%v", l.hard, l.traits, l.examples[0].path, l.examples[0].labels, err)
			}
			byStops[answers]++
		})
	}
	t.Logf("%d layouts are plain; read correctly after 0, 1, 2 … stops: %v", plain, byStops)
}

// follow reads the set as a person does who knows its labels. It returns the number of stops.
func (l *layout) follow(t *testing.T, root string, r reading.Reading, stops int) (int, error) {
	set, f, err := open(t.Context(), root, r)
	if err == nil {
		if err = l.compare(set); err == nil {
			t.Logf("right: %.12s %s", set.Manifest.Digest().String(), r)
			if err := resume(t.Context(), f, set.Manifest); err != nil {
				t.Errorf("with %s, the job file does not open the set again: %v", r, err)
			}
		}
		return 0, errors.Join(err, set.Close())
	}
	doubt, ok := errors.AsType[*reading.Doubt](err)
	if !ok || stops == 0 {
		return 0, fmt.Errorf("stopped: %w", err)
	}
	failures := []error{fmt.Errorf("no choice is right: %s", doubt.Question)}
	for _, c := range doubt.Choices {
		next := r.With(c.Add)
		if next == r {
			return 0, fmt.Errorf("the advice %s changes nothing: %w", c.Add, err)
		}
		answers, err := l.follow(t, root, next, stops-1)
		if err == nil {
			return answers + 1, nil
		}
		failures = append(failures, fmt.Errorf("with %s: %w", next, err))
	}
	return 0, errors.Join(failures...)
}

// open reads a set as `train` does with the flags of r. It also returns the completed job file.
func open(ctx context.Context, root string, r reading.Reading) (*data.Set, job.File, error) {
	overrides := []string{"data=" + root}
	for _, f := range r.Fields() {
		if *f.Value != "" {
			overrides = append(overrides, f.Key()+"="+*f.Value)
		}
	}
	f, err := job.ParseOverrides(overrides...)
	if err != nil {
		return nil, f, err
	}
	set, err := source.Opener{}.Data(ctx, &f)
	return set, f, err
}

// resume returns an error unless the record of f gives the same set.
func resume(ctx context.Context, f job.File, want data.Manifest) error {
	f, err := job.Parse(append([]byte("record: true\n"), f.YAML()...), "job.yaml")
	if err != nil {
		return err
	}
	set, err := source.Opener{}.Data(ctx, &f)
	if err != nil {
		return err
	}
	if set.Manifest.Digest() != want.Digest() {
		err = errors.New("it reads " + set.LabelsFrom)
	}
	return errors.Join(err, set.Close())
}

// compare returns an error unless the set has exactly the true examples, labels and splits.
func (l *layout) compare(set *data.Set) error {
	m, seen := set.Manifest, make([]bool, len(l.examples))
	names, pixels := m.NamesOfClasses(), make([]byte, m.ImageBytes())
	misread := func(format string, args ...any) error {
		return fmt.Errorf("misread, from %s: %s", set.LabelsFrom, fmt.Sprintf(format, args...))
	}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := range m.Len(split) {
			labels := lists.Map(m.ClassesOf(set.Split(split).Example(i, pixels)), func(class int32) string { return names[class] })
			slices.Sort(labels)
			at := int(binary.BigEndian.Uint32(pixels))
			if at >= len(seen) || seen[at] {
				return misread("%s is not an example, or is there twice", must(set.Files(split))[i])
			}
			seen[at] = true
			if e := l.examples[at]; !slices.Equal(labels, e.labels) || l.splits != nil && split != e.split {
				return misread("%s is %q in %s, want %q in %s", e.path, labels, split, e.labels, e.split)
			}
		}
	}
	if at := slices.Index(seen, false); at >= 0 {
		return misread("%s, which is %q, is left out", l.examples[at].path, l.examples[at].labels)
	}
	if m.Classes != len(l.classes) {
		return misread("the classes are %q, want %q", names, l.classes)
	}
	return nil
}
