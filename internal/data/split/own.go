package split

import (
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/job"
)

// A set's own test and validation splits are its user's choice, so no image moves into or out of the training.
// But an image that depends on the training measures nothing. It does not become an example, and so no figure of
// any command counts it. The set's account keeps it, with its split.

// A Leak says how a held-out example depends on the training examples. Each bit is one way.
type Leak uint8

// These are the ways.
const (
	Copied  Leak = 1 << iota // it is a duplicate or a near-duplicate of one, unless all images look alike
	Grouped                  // it is in a given group with one
)

// Leaks returns the Leak of each example, in the order of dataset.Splits. files and copies have those of all
// splits, or are nil.
func Leaks(n dataset.Counts, groupings []Grouping, files []string, copies []dataset.Copy) []Leak {
	leaks := make([]Leak, n.All())
	mark := func(first []int32, way Leak) {
		for at := n.Train; at < len(first); at++ {
			if int(first[at]) < n.Train {
				leaks[at] |= way
			}
		}
	}
	mark(firstSureCopies(copies), Copied)
	for _, g := range groupings {
		if g.Given {
			mark(g.First(files), Grouped)
		}
	}
	return leaks
}

// IgnoreCopies is the flag that treats copies as independent images.
const IgnoreCopies = "--set data.copies=" + job.CopiesIgnore

// NoticeLeaksLeftOut names the caution about the examples that LeaveOutLeaks finds.
const NoticeLeaksLeftOut = "leaks_left_out"

// OnlyLeaks is the Divider.Untestable of a set whose own test examples all depend on the training.
type OnlyLeaks struct{ notice.Notice }

func (e OnlyLeaks) Error() string { return e.String() }

// LeaveOutLeaks takes the examples that depend on the training out of the validation and test splits, which
// must be the set's own. If no test example would be left, it only sets d.Untestable.
func (d *Divider) LeaveOutLeaks() {
	set := &d.Files
	n, copies := set.Counts(), slices.Concat(set.Train.Copies, set.Val.Copies, set.Test.Copies)
	if d.IgnoreDuplicates {
		copies = nil
	}
	all := Leaks(n, d.Groupings, AllFiles(*set), copies)
	for _, held := range []struct {
		name, noun, reason string
		examples           *dataset.Examples
	}{{dataset.Test, "test", dataset.LeakedTest, &set.Test}, {dataset.Val, "validation", dataset.LeakedValidation, &set.Val}} {
		var kept []int
		var names []string
		var ways Leak
		for i, leak := range all[n.Start(held.name):][:n.Len(held.name)] {
			ways |= leak
			if leak == 0 {
				kept = append(kept, i)
			} else {
				names = append(names, nameOf(*held.examples, held.name, i))
			}
		}
		if names == nil {
			continue
		}
		how, remedy := d.explain(ways)
		if kept == nil && held.name == dataset.Test {
			d.Untestable = OnlyLeaks{notice.Cautionf(NoticeLeaksLeftOut, "there is no test figure, because every test image, such as %s, is %s", printable.Text(names[0]), how).
				Advise("add independent test images, or merge the splits so that a test split is set aside; %s", remedy)}
			continue
		}
		set.Notes = append(slices.Clip(set.Notes), notice.Notef(held.reason, "the %s figures leave out %d of the %d %[1]s images, such as %[4]s: each is %s",
			held.noun, len(names), n.Len(held.name), printable.Text(names[0]), how).Advise("%s", remedy))
		d.KeepOnly(held.name, kept, held.reason)
	}
}

// KeepOnly leaves the validation or test examples at some ascending indices. The set's account has the others, with a reason.
func (d *Divider) KeepOnly(split string, kept []int, reason string) {
	set := &d.Files
	examples := map[string]*dataset.Examples{dataset.Val: &set.Val, dataset.Test: &set.Test}[split]
	var names []string
	for i := range examples.Len() {
		if _, isKept := slices.BinarySearch(kept, i); !isKept {
			names = append(names, nameOf(*examples, split, i))
		}
	}
	set.LeftOut = slices.Concat(set.LeftOut, dataset.LeftOutFiles(reason, names))
	*examples = Selected(*examples, kept)
	if d.Roles[split] != nil {
		d.Roles[split] = pick(d.Roles[split], kept)
	}
}

// explain describes an image with some leaks, and names the flags that declare it independent.
func (d *Divider) explain(ways Leak) (how, remedy string) {
	var hows, remedies []string
	if ways&Copied != 0 {
		hows, remedies = append(hows, "a copy of a training image"), append(remedies, "`"+IgnoreCopies+"` treats copies as independent")
	}
	if ways&Grouped != 0 {
		given := lists.Where(d.Groupings, func(g Grouping) bool { return g.Given })
		hows = append(hows, "in one group with a training image, by "+strings.Join(lists.Map(given, Grouping.Source), " and "))
		remedies = append(remedies, noGroups)
	}
	return strings.Join(hows, ", or "), strings.Join(remedies, ", and ")
}

// nameOf returns the file or the row of a split's example.
func nameOf(e dataset.Examples, split string, i int) string {
	switch {
	case e.Files != nil:
		return e.Files[i]
	case e.Rows != nil:
		return e.Rows[i].String()
	}
	return dataset.RowAt(split, i).String()
}
