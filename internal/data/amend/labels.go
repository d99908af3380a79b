package amend

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/formats/classnames"
	"convoy/internal/formats/corrections"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
)

// Labels says which classes the images of a set have.
type Labels struct {
	Classes []string
	Targets dataset.Targets
	Files   []string
	Of      []int // the label of each file, or Excluded
}

// Excluded is the label of an image that a correction leaves out.
const Excluded = -1

// An edit collects changes of labels.
type edit struct {
	Labels
	Options
	index   map[string]int32 // of each class, by corrections.Class
	byWidth map[string]int32 // likewise, after classnames.FoldWidth
	changed map[int][]int32  // the new classes of files
	record  corrections.Record
	added   []string // classes that only corrections have
	joined  int      // the greatest number of separators in a class's name

	byKey   map[string][]int // the examples of each file; a table of labels may name one twice
	decided map[string]bool  // the files that have had a row
}

func newEdit(l Labels, o Options) *edit {
	l.Classes, l.Of = slices.Clip(l.Classes), slices.Clone(l.Of)
	e := &edit{Labels: l, Options: o, index: map[string]int32{}, byWidth: map[string]int32{}, changed: map[int][]int32{}, record: corrections.Record{}}
	for class, name := range l.Classes {
		e.index[corrections.Class(name)] = int32(class)
		e.byWidth[corrections.Class(classnames.FoldWidth(name))] = int32(class)
		e.joined = max(e.joined, strings.Count(name, corrections.Separator))
	}
	return e
}

// correct applies a correction to file i. One that repeats the file's labels changes nothing.
func (e *edit) correct(i int, c corrections.Correction) error {
	if c.Exclude {
		e.Of[i] = Excluded
		e.record.Put(e.Files[i], corrections.Correction{Exclude: true})
		return nil
	}
	classes, err := e.find(c.Labels)
	if err != nil || slices.Equal(classes, e.Targets.ClassesOf(e.Of[i])) {
		return err
	}
	e.changed[i] = classes
	e.record.Put(e.Files[i], corrections.Correction{Labels: lists.Map(classes, func(class int32) string { return e.Classes[class] })})
	return nil
}

// find returns the ascending classes that the parts of a cell name.
func (e *edit) find(parts []string) (classes []int32, _ error) {
	names := e.namesIn(parts)
	switch {
	case !e.Targets.Kind.Has(target.Classes):
		return nil, errors.New("corrects a class, but corrections can only exclude images from regression data: change the number in its own table, or add `--corrections none`")
	case e.Targets.Exclusive() && len(names) == 0:
		return nil, fmt.Errorf("has no label: write one of %s, or yes in the column exclude", e.some())
	case e.Targets.Exclusive() && len(names) > 1:
		return nil, fmt.Errorf("has the labels %.80q, but each image of this set has one: choose one", strings.Join(parts, corrections.Separator))
	}
	for _, name := range names {
		if !e.has(name) && !e.Whole { // a slip of the keyboard must not become a class
			hint := text.ClosestWord(name, e.Classes)
			if hint != "" {
				hint = fmt.Sprintf(" (did you mean %q?)", hint)
			}
			return nil, fmt.Errorf("has the label %.80q, which is not a class of the set%s: write one of %s, or first add an image of the new class to the set", name, hint, e.some())
		} else if !e.has(name) {
			e.index[corrections.Class(name)] = int32(len(e.Classes))
			e.Classes, e.added = append(e.Classes, name), append(e.added, name)
		}
		class, _ := e.classOf(name)
		classes = append(classes, class)
	}
	slices.Sort(classes)
	return slices.Compact(classes), nil
}

// known is find without errors and new classes. It reports whether the set has all the classes.
func (e *edit) known(parts []string) (classes []int32, all bool) {
	for _, name := range e.namesIn(parts) {
		class, found := e.classOf(name)
		if !found {
			return nil, false
		}
		classes = append(classes, class)
	}
	slices.Sort(classes)
	return slices.Compact(classes), true
}

// namesIn joins the parts of classes whose names have the separator, and divides those that use the
// separator of the set's own table.
func (e *edit) namesIn(parts []string) (names []string) {
	for len(parts) > 0 {
		n := min(len(parts), e.joined+1)
		for n > 1 && !e.has(strings.Join(parts[:n], corrections.Separator)) {
			n--
		}
		name := strings.Join(parts[:n], corrections.Separator)
		parts = parts[n:]
		if between := reading.Between(e.Separator); !e.Targets.Exclusive() && between != "" && !e.has(name) {
			names = append(names, strings.Split(name, between)...)
		} else {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(lists.Map(names, strings.TrimSpace), func(name string) bool { return name == "" })
}

func (e *edit) has(name string) bool {
	_, found := e.classOf(name)
	return found
}

// classOf returns the class of a name. If none has that name, it may differ in Unicode width.
func (e *edit) classOf(name string) (class int32, found bool) {
	if class, found = e.index[corrections.Class(name)]; !found {
		class, found = e.byWidth[corrections.Class(classnames.FoldWidth(name))]
	}
	return class, found
}

func (e *edit) some() string {
	return lists.First(lists.Map(e.Classes, func(name string) string { return fmt.Sprintf("%.40q", name) }), 5)
}

// result returns the labels after the changes, and the classes that have lost all their images. Those
// are gone, as if their folders had been emptied, unless KeepClasses is set.
func (e *edit) result(before Labels) (after Labels, emptied []string) {
	had, has := make([]bool, len(e.Classes)), make([]bool, len(e.Classes))
	classes := make([][]int32, len(e.Files))
	for i, label := range before.Of {
		classes[i] = before.Targets.ClassesOf(label)
		mark(had, classes[i])
		if changed, is := e.changed[i]; is {
			classes[i] = changed
		}
		if e.Of[i] != Excluded {
			mark(has, classes[i])
		}
	}
	var names []string
	number := make([]int32, len(e.Classes))
	for class, name := range e.Classes {
		number[class] = int32(len(names))
		empty := had[class] && !has[class]
		if empty {
			emptied = append(emptied, name)
		}
		if !empty || e.KeepClasses {
			names = append(names, name)
		}
	}
	return before.with(names, func(i int) ([]int32, bool) {
		return lists.Map(classes[i], func(class int32) int32 { return number[class] }), e.Of[i] != Excluded
	}), emptied
}

// with returns l with other classes. of gives those of file i, or false to exclude it.
func (l Labels) with(names []string, of func(i int) (classes []int32, stays bool)) Labels {
	after := Labels{Classes: names, Files: l.Files, Of: slices.Repeat([]int{Excluded}, len(l.Of))}
	var kept, labels []int
	var values []target.Value
	for i, label := range l.Of {
		if classes, stays := of(i); stays {
			v := l.Targets.Value(label)
			v.Classes = classes
			kept, values = append(kept, i), append(values, v)
		}
	}
	after.Targets, labels = dataset.Tabulate(l.Targets.Kind, l.Targets.Names, values)
	for k, i := range kept {
		after.Of[i] = labels[k]
	}
	return after
}

// Repeat gives the labels of Apply again, for the same images in any order. record and classes are from its Result.
func Repeat(l Labels, record corrections.Record, classes []string) Labels {
	number := make(map[string]int32, len(classes))
	for class, name := range classes {
		number[name] = int32(class)
	}
	same := slices.Equal(l.Classes, classes) // then names may repeat
	return l.with(classes, func(i int) ([]int32, bool) {
		own := l.Targets.ClassesOf(l.Of[i])
		c, corrected := record.Of(l.Files[i])
		if !corrected && same {
			return own, true
		} else if !corrected {
			c.Labels = lists.Map(own, func(class int32) string { return l.Classes[class] })
		}
		return slices.Sorted(slices.Values(lists.Map(c.Labels, func(name string) int32 { return number[name] }))), !c.Exclude
	})
}

func mark(seen []bool, classes []int32) {
	for _, class := range classes {
		seen[class] = true
	}
}
