package scoring

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"convoy/internal/data/core"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
)

// unknown marks a class or a label of a data set that the network does not have.
const unknown = classnames.Unknown

// A match says which of the network's classes the classes of a data set are.
type match struct {
	classes []int32 // for each class of the set; may be unknown
	// byPosition is true if only one side has names, or if the network's are not known.
	byPosition bool
	byValue    bool // the network has no names, and those of the set are numbers
}

// match finds a data set's classes among the network's: by name or value, or else by position.
func (t *Network) match(m core.Manifest) (match, error) {
	n := t.Recipe.Data.Classes
	inOrder := match{classes: make([]int32, m.Classes), byPosition: !t.TrainedOn(m)}
	for i := range inOrder.classes {
		inOrder.classes[i] = int32(i)
	}
	if t.TrainedOn(m) {
		return inOrder, nil
	}
	own, theirs := t.names, ClassNamesOf(m)
	// Other programs train output k for label k, whereas Convoy sorts labels as text.
	placeholders := classnames.Displaced(own) == unknown && !t.numbered() // LABEL_0 and so on
	unnamed := t.IsPublished() && (!t.KnowsNames() || placeholders)
	if classes := classnames.ByValue(n, theirs); unnamed && named(m) && classes != nil {
		return match{classes: classes, byValue: true}, nil
	}
	if !t.KnowsNames() {
		if m.Classes == n || !named(m) && m.Classes < n {
			return inOrder, nil
		}
		remedy := " outside its run's folder: name the run or the job, or a set of the same classes"
		if t.IsPublished() {
			remedy = ": give them with --class-names"
		}
		return match{}, fmt.Errorf("data set %s has %d classes, the network %d, whose names are not known%s", m.Name, m.Classes, n, remedy)
	}
	found := match{classes: classnames.List{Names: own, IDs: t.aliases, Synonyms: t.IsPublished()}.Match(theirs)}
	unnamed = unnamed || t.numbered() && (t.manifest == nil || !named(*t.manifest))
	switch {
	case !named(m) && !classnames.Numbers(own...) && m.Classes <= n, unnamed && !found.some() && m.Classes == n:
		return inOrder, nil
	case !found.some():
		return match{}, fmt.Errorf("data set %s has none of the network's classes. It has %s, and the network has %s: give its classes the network's names",
			m.Name, listed(withHints(theirs, own)), listed(quoted(own)))
	}
	return found, nil
}

func (m match) some() bool {
	return slices.ContainsFunc(m.classes, func(c int32) bool { return c != unknown })
}

func named(m core.Manifest) bool { return len(m.ClassNames) == m.Classes }

// mostListed is the number of classes that a message names.
const mostListed = 10

func listed(names []string) string { return lists.First(names, mostListed) }

func quoted(names []string) []string {
	return lists.Map(names, strconv.Quote)
}

// withHints quotes names, and adds the most similar of own to those that are listed.
func withHints(names, own []string) []string {
	list := quoted(names)
	for i, name := range names[:min(len(names), mostListed)] {
		if near := text.ClosestWord(name, own); near != "" && !classnames.Numbers(name) {
			list[i] += fmt.Sprintf(" (did you mean %q?)", near)
		}
	}
	return list
}

// labelling translates the labels of a data set for the network.
type labelling struct {
	match
	labels []int32      // for each label of the set: the network's label, or unknown
	truth  target.Table // what the network's labels stand for
	// partial marks the labels of a multi-label set that have an unknown class.
	partial map[int32]bool
	read    []int // for each label of the set, the examples that blocks has read
}

// labelling obeys the corrections of the set.
func (t *Network) labelling(ctx context.Context, set *core.Set) (l labelling, err error) {
	m := core.AmendedManifest(set)
	if err := t.Suits(m); err != nil {
		return l, err
	}
	theirs, err := core.TargetsOf(ctx, set)
	if err != nil {
		return l, err
	}
	l.truth = target.Table{Kind: t.Kind(), Outputs: t.Recipe.Data.Classes}
	l.read = make([]int, theirs.Len())
	err = graderOf(m.Kind()).translate(&l, t, m, theirs)
	return l, err
}

// sameLabels translates each label of a table to itself.
func sameLabels(table target.Table) []int32 {
	labels := make([]int32, table.Len())
	for label := range labels {
		labels[label] = int32(label)
	}
	return labels
}

// UnknownClasses describes the classes of the evaluated examples that the network lacks.
type UnknownClasses struct {
	Classes []string
	Listed  string // the first of them for people, with similar names of the network
	// Examples have one of them. Unscored of those are left out, and the others are scored without that label.
	Examples, Unscored int
	Correct            int // is Evaluation.Correct if all those examples count as mistakes
}

// unknownClasses describes those of the examples that have been read. It leaves Correct to the caller.
func (t *Network) unknownClasses(m core.Manifest, l labelling) (u UnknownClasses) {
	occurs := make([]bool, m.Classes)
	for label, n := range l.read {
		if n == 0 || l.labels[label] != unknown && !l.partial[int32(label)] {
			continue
		}
		u.Examples += n
		if l.labels[label] == unknown {
			u.Unscored += n
		}
		for _, class := range m.ClassesOf(label) {
			occurs[class] = l.classes[class] == unknown
		}
	}
	for class, name := range ClassNamesOf(m) {
		if occurs[class] {
			u.Classes = append(u.Classes, name)
		}
	}
	u.Listed = listed(withHints(u.Classes, t.names))
	return u
}

// NoteUnknownClasses names the note that tells of UnknownClasses.
const NoteUnknownClasses = "unknown_classes"

// matchNotes tells the user how m was matched with the network, after its examples have been read.
func (t *Network) matchNotes(m core.Manifest, found labelling) (notes notice.List) {
	switch u := t.unknownClasses(m, found); {
	case u.Unscored > 0:
		notes.Add(notice.Notef(NoteUnknownClasses, "left out %d of the images, because the network does not know their classes: %s", u.Unscored, u.Listed))
	case u.Examples > 0:
		notes.Add(notice.Notef(NoteUnknownClasses, "left out the labels that the network does not know: %s", u.Listed))
	}
	switch {
	case found.byValue:
		last := slices.Index(found.classes, slices.Max(found.classes))
		notes = append(notes, notice.Notef("matched_by_value", "the network's classes have no names, so the labels of %s are matched by value, such as %s with output %d", m.Name, m.ClassNames[last], found.classes[last]).
			Advise("--class-names gives another order"))
	case found.byPosition && !named(m):
		notes = append(notes, notice.Notef("matched_by_position", "the classes of %s have no names, so they are matched by their numbers", m.Name))
	case found.byPosition:
		notes = append(notes, notice.Notef("matched_by_position", "the names of the network's classes are not known, so the classes of %s are matched by position", m.Name).
			Advise("check that their order is that of training"))
	}
	if m.Train == 0 && m.Name == t.Recipe.Data.Name {
		notes = append(notes, notice.Notef("namesake_set", "%s has the name of the network's data set, but other images or labels, so all of its images are evaluated", m.Name))
	}
	if m.Kind().Has(target.Ranking) && !t.Kind().Has(target.Ranking) {
		notes = append(notes, notice.Notef("single_labels", "%s has one label for each image, so any other label that the network finds counts as wrong", m.Name))
	}
	return notes
}
