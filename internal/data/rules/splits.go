package rules

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// Splits without a documented name show in the structure: two or three folders, tables or values of a
// column that each have several classes. Only the user knows which of them is for the test.

// portion is something that may be a split.
type portion struct {
	name, flag string // for people, and for --test-from
	size       int
}

// byNeed orders the splits as sets have them.
var byNeed = []string{dataset.Train, dataset.Test, dataset.Val}

var purposes = map[string]string{dataset.Train: "for training", dataset.Val: "for validation", dataset.Test: "for the test"}

// portionsOf joins the paths that differ only in a number. size returns that of path i.
func portionsOf(paths []string, size func(i int) int, pattern func(paths []string) string) []portion {
	return lists.Map(seriesOf(paths), func(series []int) (p portion) {
		members := lists.Map(series, func(i int) string { p.size += size(i); return paths[i] })
		p.name, p.flag = few(members), pattern(members)
		return p
	})
}

// exactly is the value of a flag that names these paths.
func exactly(paths []string) string {
	if len(paths) == 1 {
		return filepath.ToSlash(paths[0])
	}
	return tree.Exactly(paths...)
}

// splitChoices returns the ways to give portions to the free splits, with the largest first for training.
// Of too many portions, each may be the test split.
func splitChoices(portions []portion, free []string, with reading.Reading) (choices []reading.Choice) {
	portions = slices.SortedStableFunc(slices.Values(portions), func(a, b portion) int { return b.size - a.size })
	add := func(c reading.Choice, p portion, split string) {
		*sourceFlag(&c.Add.Layout, split) = p.flag
		c.Meaning = strings.TrimSuffix(p.name+" is "+purposes[split]+", "+c.Meaning, ", ")
		if named, _ := dataset.SplitOf(filepath.Base(p.name)); named == "" || isHeldOut(named) == isHeldOut(split) {
			choices = append(choices, c)
		}
	}
	if len(portions) == 0 || len(free) == 0 {
		return []reading.Choice{{Add: with}}
	}
	for _, p := range portions[max(0, len(portions)-mostChoices):] {
		if rest := besides(portions, p); len(portions) > len(free) && slices.Contains(free, dataset.Test) {
			with.TrainFrom = text.If(free[0] == dataset.Train, flagOf(rest))
			add(reading.Choice{Add: with}, p, dataset.Test)
		} else {
			for _, c := range splitChoices(rest, free[1:], with) {
				add(c, p, free[0])
			}
		}
	}
	return choices
}

func flagOf(portions []portion) string {
	return strings.Join(lists.Map(portions, func(p portion) string { return p.flag }), ",")
}

// freeSplits returns the splits that neither flags nor documented names have given to s. The training
// split counts as free if all examples are in it only by default.
func (s *listing) freeSplits(o dataset.Options, train bool) []string {
	testedByVal, _ := dataset.SplitOf(filepath.Base(s.TestFolder))
	has := map[string]bool{dataset.Train: !train, dataset.Val: s.InSplit(dataset.Val) > 0 || testedByVal == dataset.Val}
	has[dataset.Test] = s.InSplit(dataset.Test) > 0 && testedByVal != dataset.Val
	return lists.Where(byNeed, func(split string) bool { return !has[split] && *sourceFlag(&o.Layout, split) == "" })
}

// lacksSplits reports whether all examples of s train, although no flag says so.
func (e *evidence) lacksSplits(s *listing) bool {
	return !e.o.NamesSources() && !e.o.Whole && s.InSplit(dataset.Train) == len(s.Files)
}

// areSplitLike reports whether there are two or three names that do not count storage.
func areSplitLike(names []string) bool {
	n := len(seriesOf(names))
	return n > 1 && n <= len(byNeed) && slices.Contains(namedLikeStorage(names), false)
}

func (t *labelTable) hasNoSplit() bool { return t.split == "" && t.splits == nil }

// tableSplits returns the ways in which the tables without a documented name may be splits.
func (v *inventory) tableSplits(all []*labelTable) []reading.Choice {
	tables, free, with := lists.Where(all, (*labelTable).hasNoSplit), slices.Clone(byNeed), reading.Reading{}
	for _, t := range lists.Where(all, func(t *labelTable) bool { return t.split != "" }) {
		free, *sourceFlag(&with.Layout, t.split) = besides(free, t.split), t.flag()
	}
	portions := portionsOf(pathsOfTables(tables), func(i int) int { return len(tables[i].Lines) }, v.patternFor)
	if len(portions) < 2 || len(free) < 2 {
		return nil
	}
	return splitChoices(portions, free, with)
}

// suspectMergedTables asks before tables with the same columns and different images become one split.
// Tables that each have one class, or whose names differ only in a number, are parts.
func (e *evidence) suspectMergedTables(_ context.Context, s *listing) *reading.Ambiguity {
	splits, tables := e.tableSplits(s.tables), lists.Where(s.tables, (*labelTable).hasNoSplit)
	if splits == nil || e.sourceChosen() || e.o.NamesSources() {
		return nil
	}
	labels := s.view()
	if !slices.ContainsFunc(tables, func(t *labelTable) bool { return len(labels.within(viewOf(t.images)).counts()) > 1 }) {
		return nil
	}
	parts := reading.Choice{Meaning: "they are parts of one split", Add: labelsIn(e.patternFor(pathsOfTables(s.tables)))}
	likelySplits := areSplitLike(lists.Map(tables, func(t *labelTable) string { stem, _ := endingOf(t.path); return stem }))
	return &reading.Ambiguity{
		Question: fmt.Sprintf("in %s, the tables %s have the same columns and different images, as splits do", s.Root, few(pathsOfTables(tables))),
		Choices:  append(splits, assume(parts)),
		Stops:    likelySplits, Remote: !likelySplits,
	}
}

func viewOf(images []string) view {
	v := view{}
	for _, image := range images {
		v[image] = ""
	}
	return v
}

// outerFolders returns the outermost folders that divide the examples, if these may be splits.
func (s *listing) outerFolders() ([]portion, view) {
	around, folders := s.around(), view{}
	for _, f := range s.Files {
		name, _, inFolder := strings.Cut(f.Path[len(around):], string(filepath.Separator))
		if !inFolder || f.Split != dataset.Train {
			return nil, nil
		}
		folders[f.Path] = around + name
	}
	sizes := folders.counts()
	if paths := slices.Sorted(maps.Keys(sizes)); areSplitLike(lists.Map(paths, filepath.Base)) {
		return portionsOf(paths, func(i int) int { return sizes[paths[i]] }, exactly), folders
	}
	return nil, nil
}

// withSplits returns another source of labels for class folders, together with these as splits.
func (s *listing) withSplits(source reading.Choice) []reading.Choice {
	portions, _ := s.outerFolders()
	if portions == nil {
		return nil
	}
	return lists.Map(splitChoices(portions, byNeed, source.Add), func(c reading.Choice) reading.Choice {
		return reading.Choice{Meaning: source.Meaning + ", and " + c.Meaning, Add: c.Add}
	})
}

// suspectSplitFolders looks for two or three folders that share their classes. It stops the command if one
// is called test, or if they also have the same subfolders and no table lists them as one set.
func (e *evidence) suspectSplitFolders(_ context.Context, s *listing) *reading.Ambiguity {
	if e.byClassFolders(s) || !e.lacksSplits(s) || len(s.spools) > 0 {
		return nil
	}
	portions, folders := s.outerFolders()
	if portions == nil || !s.view().cutsAcross(folders) {
		return nil
	}
	hasHeldOut := slices.ContainsFunc(portions, func(p portion) bool { return isHeldOut(folderPart(filepath.Base(p.name)).split) })
	listedTogether := slices.ContainsFunc(s.tables, func(t *labelTable) bool {
		return t.ending == "" && len(folders.within(viewOf(t.images)).counts()) > 1
	})
	likelySplits := hasHeldOut || e.suspectLevels() != nil && !listedTogether
	parts := reading.Choice{Meaning: "they are parts of one split"}
	parts.Add.TrainFrom = flagOf(portions)
	return &reading.Ambiguity{
		Question: fmt.Sprintf("in %s, the folders %s have the same classes, as splits do", s.Root, few(lists.Map(portions, func(p portion) string { return p.name }))),
		Choices:  append(splitChoices(portions, byNeed, reading.Reading{}), assume(parts)), Stops: !e.sourceChosen() && likelySplits,
		Remote: !likelySplits && listedTogether,
	}
}

// suspectSplitColumn looks for a column whose two or three values each have several classes. Any attribute has that
// structure, so its heading or one of its values must also name a split.
func (e *evidence) suspectSplitColumn(_ context.Context, s *listing) *reading.Ambiguity {
	if !e.lacksSplits(s) || e.o.Table.SplitColumn != "" || e.o.AsksForFolders() || e.o.Layout.LabelPattern != "" {
		return nil
	}
	var found labels.Columns
	var choices []reading.Choice
	for i, t := range s.describing() {
		read := i < len(s.tables)
		if read && i > 0 || !read && !nearlyAll(len(t.Lines), len(s.Files)) {
			continue
		}
		columns := lists.Where(t.Columns, func(c *sheet.Column) bool {
			cells, values := c.Size()
			free := !t.hasRole(c) && !isAside(c.Heading) && !(read && slices.Contains(t.Labels, c))
			fewValues := cells == len(c.Cells) && values > 1 && values <= len(byNeed)
			return free && fewValues && speaksOfSplits(c) && t.viewBy(c).cutsAcross(s.view())
		})
		for _, c := range columns {
			found = append(found, c)
			all := valueChoices(c, labelsIn(text.If(len(s.tables) == 0, job.TableNone)))
			if read && len(all) > 2 {
				all = []reading.Choice{labels.Choice("the splits are in "+c.String(), job.Table{SplitColumn: c.Flag()}, false)}
			}
			choices = append(choices, all[:min(len(all), 2)]...)
		}
	}
	if choices == nil {
		return nil
	}
	confirm := withoutSplits
	if len(s.tables) == 0 {
		confirm.Add = foldersAreClasses.Add
	}
	return &reading.Ambiguity{Question: fmt.Sprintf("the values in %s may be splits", found), Choices: append(choices, assume(confirm))}
}

// speaksOfSplits reports whether the heading or a value of c is the name of a split.
func speaksOfSplits(c *sheet.Column) bool {
	return namesSplit(c.Heading) || isSplitHeading(c.Heading) || slices.ContainsFunc(c.Values, namesSplit)
}

// valueChoices returns the ways to take the splits from the values of a column.
func valueChoices(c *sheet.Column, with reading.Reading) []reading.Choice {
	var portions []portion
	free := slices.Clone(byNeed)
	for value, n := range c.Filled() {
		if split := splitIn(c, value); split != "" {
			free = slices.DeleteFunc(free, func(s string) bool { return s == split })
		} else if !slices.ContainsFunc(portions, func(p portion) bool { return strings.EqualFold(p.name, value) }) {
			portions = append(portions, portion{value, tree.Literal(value), n})
		}
	}
	if len(portions) == 0 {
		return nil
	}
	with.SplitColumn = c.Flag()
	return splitChoices(portions, free, with)
}

// possibleLists returns the unused tables that may list splits, and the flags that keep the source of the labels
// if one of them does.
func (e *evidence) possibleLists(s *listing) (unused []*surveyed, source reading.Reading) {
	unused = lists.Where(s.unused(), func(t *surveyed) bool { return t.ending == "" })
	if len(s.tables) == 0 && !e.sourceChosen() && slices.ContainsFunc(unused, (*surveyed).labelled) {
		source = foldersAreClasses.Add
	}
	return unused, source
}

// suspectSplitLists looks for unused tables that name a part of the examples, or other images.
func (e *evidence) suspectSplitLists(ctx context.Context, s *listing) *reading.Ambiguity {
	if e.o.NamesSources() || e.o.Whole {
		return nil
	}
	unused, source := e.possibleLists(s)
	examples := s.view()
	ambiguity := func(paths []string, choices ...reading.Choice) *reading.Ambiguity {
		choices = append(choices, ignoring("they are no splits", paths...))
		return &reading.Ambiguity{Question: fmt.Sprintf("%s may give splits", few(paths)), Choices: choices}
	}
	if paths, flags := e.documentedSplits(ctx, s, unused); paths != nil {
		return ambiguity(paths, reading.Choice{Meaning: "they are the splits", Add: source.With(flags)})
	}
	listed := func(t *surveyed) int { return len(examples.within(viewOf(t.images))) }
	tables := lists.Where(unused, func(t *surveyed) bool { return t.split == "" && t.size > 1 && 20*listed(t) < 19*len(examples) })
	sum := 0
	for _, t := range tables {
		sum += listed(t)
	}
	divide := len(tables) > 1 && nearlyAll(sum, len(examples)) && sum <= len(examples)
	if !divide {
		tables = lists.Where(tables, func(t *surveyed) bool {
			byAccident := t.Files.Count(sheet.IsNumber) == len(t.Lines) // as the numbers of classes do
			return t.labelled() == (listed(t) == 0) && !byAccident
		})
	}
	portions, free := portionsOf(pathsOfTables(tables), func(i int) int { return tables[i].size }, e.patternFor), s.freeSplits(e.o.Options, divide)
	areParts := divide && len(portions) == 1
	if len(portions) == 0 || len(portions) > len(free) || areParts {
		return nil
	}
	d := ambiguity(pathsOfTables(tables), splitChoices(portions, free, source)...)
	d.Remote = !divide && !slices.ContainsFunc(tables, (*surveyed).labelled) // a list of some images may mean anything
	return d
}
