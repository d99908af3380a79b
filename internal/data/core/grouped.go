package core

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Groups says which examples of a set belong together, such as the images of one patient.
type Groups struct {
	// Flags name the groups on a command line. They are "" if the set has none but copies.
	Flags string
	// Suspected means that a column or the paths look like groups, but that the splits do not keep them together.
	Suspected bool
	Notes     notice.List // for the user

	first     []int32 // for the examples of all splits, the first one of the group; may be nil
	counts    dataset.Counts
	name      func(file string) string // of a pattern whose names mean the same in other sets; may be nil
	hasCopies bool                     // WithCopies has compared all images
}

// AreNamed reports whether the groups are more than copies, and the splits keep them together. They then stand for
// things such as patients, which may have figures of their own.
func (g Groups) AreNamed() bool { return g.Flags != "" && !g.Suspected }

// Of returns a number that the examples of one group share.
func (g Groups) Of(name string, i int) int {
	at := g.counts.Start(name) + i
	if g.first == nil {
		return at
	}
	return int(g.first[at])
}

// Sizes returns the number of a split's examples in each of its groups, or nil if the set has no groups.
func (g Groups) Sizes(name string, examples int) []int {
	if g.first == nil {
		return nil
	}
	sizes := map[int]int{}
	for i := range examples {
		sizes[g.Of(name, i)]++
	}
	return slices.Collect(maps.Values(sizes))
}

// Names returns the group that --group-pattern finds in each path, which may be of another set. It returns
// nil without a pattern.
func (g Groups) Names(files []string) []string {
	if g.name == nil {
		return nil
	}
	return lists.Map(files, g.name)
}

// groupFinder finds the groupings of a set that was read with Options.Whole, and the notes about them.
type groupFinder func() ([]split.Grouping, notice.List)

// groupFinder returns nil unless o.Whole. An evaluation does not need the groups, so flags that do not
// fit the files cause only a note.
func (o Options) groupFinder(files dataset.Set) groupFinder {
	if !o.Whole {
		return nil
	}
	named := func(e dataset.Examples) dataset.Examples { return dataset.Examples{Labels: e.Labels, Files: e.Files} }
	names := dataset.Set{Train: named(files.Train), Val: named(files.Val), Test: named(files.Test), Attributes: files.Attributes, Targets: files.Targets}
	return func() ([]split.Grouping, notice.List) {
		noted := names
		groupings, err := split.GroupingsOf(&noted, o.Table.GroupColumn, o.Layout.GroupPattern, o.Rules)
		if err != nil {
			return nil, notice.List{notice.Notef("unknown_groups", "%v", err)}
		}
		return groupings, noted.Notes.Without(split.NoteGroupsOfOne) // such groups may have trained the model
	}
}

// GroupsOf returns the groups of a set's labelled examples. Several groupings are joined, and so are the copies
// that the set knows of: see WithCopies.
func GroupsOf(s *Set) (Groups, error) {
	g, err := Labelled(s).namedGroups()
	return g.joined(s, split.FirstCopies(s.allCopies())), err
}

// namedGroups is GroupsOf without the copies.
func (s *Set) namedGroups() (Groups, error) {
	g, groupings := Groups{counts: s.Manifest.counts()}, s.groupings
	if s.findGroups != nil {
		groupings, g.Notes = s.findGroups()
	}
	if groupings = slices.DeleteFunc(slices.Clone(groupings), split.Grouping.Single); len(groupings) == 0 {
		return g, nil
	}
	files, err := s.allFiles()
	if files == nil {
		return g, err
	}
	var flags []string
	g.first = split.Unjoined(len(files))
	for _, grouping := range groupings {
		split.Connect(g.first, grouping.First(files))
		flags, g.Suspected = append(flags, grouping.Flag()), g.Suspected || !grouping.Given
		if grouping.Given && grouping.Pattern != "" && (!grouping.Detected || personal.MatchString(files[0])) {
			g.name, _ = reading.Pattern("--group-pattern", grouping.Pattern) // it has been checked; Of may know only this set
		}
	}
	g.Flags = strings.Join(flags, " ")
	return g, nil
}

// Validated reports whether After has recognised an example as a validation example of the weights.
func Validated(s *Set, name string, i int) bool {
	return i < len(s.roles[name]) && s.roles[name][i] == split.Validated
}

// Tested reports whether After has recognised an example as a test example of the weights.
func Tested(s *Set, name string, i int) bool {
	return i < len(s.roles[name]) && s.roles[name][i] == split.Tested
}

// GroupsByPattern is GroupsOf for a stored set, with the groups that a pattern finds. That may be "".
func GroupsByPattern(s *Set, pattern string) (Groups, error) {
	s, err := s.withGroups(Options{Layout: job.Layout{GroupPattern: pattern}})
	if err != nil {
		return Groups{}, err
	}
	return GroupsOf(s)
}

// WriteGroups stores the groups of a set's labelled examples in a folder, as an import does, and its
// TrainedGroups. It writes nothing if there are none.
func WriteGroups(s *Set, dir string) error {
	if len(s.groupings) == 0 {
		return s.writeTrainedGroups(dir)
	}
	files, err := Labelled(s).allFiles()
	if files == nil {
		return err
	}
	b, err := marshalGroups(s.groupings, files)
	if err = cmp.Or(err, os.MkdirAll(dir, 0o777)); err != nil {
		return err
	}
	return cmp.Or(platform.WriteFile(filepath.Join(dir, groupsFile), b, 0o666), s.writeTrainedGroups(dir))
}

// ReadGroups is GroupsOf for a stored set, with the groups that WriteGroups has written.
func ReadGroups(s *Set, dir string) (Groups, error) {
	grouped := *Labelled(s)
	if err := grouped.readGroups(os.DirFS(dir), "."); err != nil {
		return Groups{}, fmt.Errorf("%s: %w", platform.Quote(dir), err)
	}
	return GroupsOf(&grouped)
}
