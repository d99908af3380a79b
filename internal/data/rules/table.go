package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// endingOf returns a table's name without its ending, and that in lower case.
func endingOf(name string) (stem, ending string) {
	if strings.EqualFold(filepath.Ext(name), ".gz") {
		name = name[:len(name)-len(".gz")]
	}
	return strings.TrimSuffix(name, filepath.Ext(name)), strings.ToLower(filepath.Ext(name))
}

// MayHoldLabels reports whether a file's name is that of a table. Most files of text or JSON are not
// tables, so these need a name that says so.
func MayHoldLabels(name string) bool {
	stem, _ := endingOf(name)
	if isAnyText(name) {
		words := dataset.WordsOf(stem)
		return len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool {
			return dataset.SplitOfWord(w) == "" && !slices.Contains([]string{"label", "labels", "metadata", "annotations", "list", "image"}, w)
		})
	}
	return tree.IsParquet(name) || isWorkbook(name) || hasEnding(name, ".csv", ".tsv", ".jsonl", ".ndjson")
}

func hasEnding(name string, endings ...string) bool {
	_, ending := endingOf(name)
	return slices.Contains(endings, ending)
}

func isWorkbook(name string) bool { return hasEnding(name, ".xlsx", ".xlsm", ".xlsb", ".xls", ".ods") }
func isAnyText(name string) bool  { return hasEnding(name, ".txt", ".json") }

// TablesIn returns the paths of the files that may be tables of labels, down to the given depth.
func TablesIn(f *tree.Folder, depth int) (paths []string) {
	for _, name := range f.Others {
		if MayHoldLabels(name) {
			paths = append(paths, filepath.Join(f.Path, name))
		}
	}
	if len(paths) > tree.MaxTables {
		paths = slices.DeleteFunc(paths, func(path string) bool { return !tree.IsParquet(path) })
	}
	for i := 0; depth > 0 && i < len(f.Folders); i++ {
		paths = append(paths, TablesIn(f.Folders[i], depth-1)...)
	}
	return paths
}

// TableDepth is the number of levels in which tables are usual: the wrappers, and a split.
const TableDepth = tree.MaxWrappers + 1

// usualTables returns the tables with usual names in usual places.
func (v *inventory) usualTables() []string {
	depth := TableDepth
	if v.top.Total == 0 { // partitions of Parquet may have any depth
		depth = tree.MaxDepth
	}
	return slices.DeleteFunc(TablesIn(v.top, depth), func(path string) bool { return v.o.Format == dataset.Parquet && !tree.IsParquet(path) })
}

// labelled reads a set from some of its tables.
type labelled struct {
	*inventory
	o        tree.Request    // its own copy
	named    map[string]bool // the tables that the user has named
	together map[string]bool // the tables that are known to be no rivals
	parts    map[string]part // the splits that flags give to tables
	tables   []*labelTable
	firsts   []*labelTable // the first of each split
	unused   []string      // why the other tables are not read
}

// reader returns a reader of tables. The user has named some.
func (v *inventory) reader(named ...string) *labelled {
	return &labelled{inventory: v, o: v.o, named: setOf(named)}
}

// noTables is the error if no table has labels of the images.
type noTables struct{ error }

// read lists the examples in tables, whose paths are below the set's folder or absolute. Where they
// have a usual meaning among several, it takes that one, and keeps the ambiguity for doubts.go.
func (l labelled) read(ctx context.Context, paths ...string) (*listing, error) {
	s, err := new(l).readAsGiven(ctx, paths)
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	if !is {
		return s, err
	}
	flags, goesOn := assumed(ambiguity, l.o.Recorded)
	next := withFlags(l.o, flags)
	if !goesOn || next.Given() == l.o.Given() {
		return nil, err
	}
	l.o = next
	s, again := l.read(ctx, paths...)
	if again == nil {
		s.ambiguities = slices.Insert(s.ambiguities, 0, ambiguity)
	} else if _, lacks := errors.AsType[missingImages](again); !lacks && (!reading.IsAmbiguity(again) || flags.LabelColumn != "") {
		return nil, err // another answer may lead to a set
	}
	return s, again
}

func (l *labelled) readAsGiven(ctx context.Context, paths []string) (*listing, error) {
	paths = slices.Compact(slices.SortedFunc(slices.Values(paths), listedFirst))
	if err := l.readTables(ctx, paths); err != nil {
		return nil, err
	}
	if len(l.tables) == 0 {
		why := cmp.Or(strings.Join(l.unused[:min(len(l.unused), 5)], "; "), "want a workbook or a file of CSV, JSON Lines or Parquet, or name one with --labels")
		if l.o.Table.TargetColumn != "" {
			why += "; numbers in the folder names need --labels none, and numbers in the file names --label-pattern"
		}
		return nil, noTables{fmt.Errorf("%s has no table with labels of its images%s: %s", l.at.Path, text.If(l.o.Table.TargetColumn != "", ", which --target-column needs"), why)}
	}
	first := l.tables[0]
	s, err := l.listing(ctx)
	if err == nil {
		s.tried = setOf(paths)
	}
	ambiguity, asks := errors.AsType[*reading.Ambiguity](err)
	if asks {
		_, goesOn := assumed(ambiguity, false)
		asks = !goesOn
	}
	switch {
	case l.o.Recorded:
	case err == nil:
		s.ambiguities = append(besides([]*reading.Ambiguity{first.fileDoubt, first.labelDoubt}, nil), s.ambiguities...)
	case asks && first.labelDoubt != nil: // another column may raise no question
		first.labelDoubt.Stops = true
		return nil, fmt.Errorf("%s: %w", l.full(first.path), first.labelDoubt)
	}
	return s, err
}

// listedFirst orders paths as a walk does: a folder's files come before its folders.
func listedFirst(a, b string) int {
	folders := func(path string) []string {
		dir, _ := filepath.Split(path)
		return strings.Split(dir, string(filepath.Separator))
	}
	return cmp.Or(slices.Compare(folders(a), folders(b)), strings.Compare(a, b))
}

// readNamed reads the tables of --labels. A single table of training examples brings those of the other
// splits with it.
func (v *inventory) readNamed(ctx context.Context) (*listing, error) {
	want := v.o.Table.Path
	paths, err := v.locate(want)
	if err == nil && slices.ContainsFunc(paths, func(path string) bool { return v.at.Tree.IsFolder(v.full(path)) }) {
		err = errors.New("this is a folder: name the table's file")
	}
	if err != nil {
		return nil, fmt.Errorf("--labels %s: %w; the tables in %s are: %s", platform.Quote(want), err, v.at.Path, cmp.Or(few(TablesIn(v.top, tree.MaxDepth)), "none"))
	}
	l := v.reader(paths...)
	if len(paths) == 1 {
		paths = append(paths, v.heldOutBeside(paths[0])...)
	}
	return l.read(ctx, paths...)
}

// heldOutBeside returns the validation and test tables that belong to a table of training examples.
func (v *inventory) heldOutBeside(train string) []string {
	if partOf(train).split != dataset.Train {
		return nil
	}
	return slices.DeleteFunc(v.usualTables(), func(path string) bool {
		held := partOf(path).split
		return held != dataset.Val && held != dataset.Test || !strings.EqualFold(filepath.Ext(path), filepath.Ext(train))
	})
}

// leave records why a table is not read.
func (l *labelled) leave(path, why string) {
	l.unused = append(l.unused, fmt.Sprintf("the table %s is not used: %s", path, why))
}

// isNamed reports whether the user has named this table.
func (l *labelled) isNamed(path string) bool { return l.named[path] }

// trainingFirst orders tables by split, and then by how surely their names mean it.
func trainingFirst(a, b *labelTable) int {
	order := []string{dataset.Train, "", dataset.Val, dataset.Test}
	return cmp.Or(slices.Index(order, a.split)-slices.Index(order, b.split), a.rank-b.rank)
}

// readTables reads the tables that have labels. Training comes first, and decides about the columns.
func (l *labelled) readTables(ctx context.Context, paths []string) error {
	list := lists.Map(paths, func(path string) *labelTable {
		return &labelTable{path: path, part: cmp.Or(l.parts[path], l.partOf(path))}
	})
	slices.SortStableFunc(list, trainingFirst)
	for _, t := range list {
		why, err := l.displaced(t), error(nil)
		if why == "" {
			why, err = l.open(ctx, t)
		}
		noTable := errors.Is(err, errSkipped) || isAnyText(t.path) && t.Table.Table == nil
		switch {
		case err != nil && (ctx.Err() != nil || l.isNamed(t.path) || !noTable):
			return fmt.Errorf("%s: %w", l.full(t.path), err)
		case err != nil:
			l.leave(t.path, err.Error())
		case why != "":
			l.leave(t.path, why)
		default:
			l.take(t)
		}
	}
	return nil
}

// take adds a table, in the order of trainingFirst.
func (l *labelled) take(t *labelTable) {
	if len(l.tables) == 0 || l.tables[len(l.tables)-1].split != t.split {
		l.firsts = append(l.firsts, t)
	}
	l.tables = append(l.tables, t)
}

const submission = "it is an answer for a competition"

// displaced says why a table is not read after those that are, or returns "".
func (l *labelled) displaced(t *labelTable) string {
	if l.isNamed(t.path) || l.together[t.path] {
		return ""
	} else if strings.Contains(strings.ToLower(filepath.Base(t.path)), "submission") {
		return submission
	}
	for _, other := range l.firsts {
		if other.split == dataset.Train && t.split == "" || other.split == t.split && other.rank < t.rank {
			return other.path + " is read"
		}
	}
	return ""
}
