package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/imagefile"
	"convoy/data/internal/sheet"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A table of labels has a row for each image, with its file and its labels. Kaggle, Hugging Face and
// Roboflow put such tables beside the images. A Parquet file is a table that may also hold the images.
// Folders of classes come first: a table beside them is only read if a flag asks for it.

// These are the formats of images whose labels are in tables.
const (
	Table   = "table"
	Parquet = "parquet"
)

var (
	tableFormat   = format{name: Table, files: "images with a table of their labels", detect: hasTable, read: readLabelled, images: true}
	parquetFormat = format{name: Parquet, files: "Parquet files", detect: hasParquet, read: readLabelled, images: true}
)

func hasParquet(at place) bool { return slices.ContainsFunc(at.files, isParquet) }

// hasTable reports whether a table lies beside images that are in no folders, or the user has named one.
func hasTable(at place) bool {
	return (isTable(at.named) || slices.ContainsFunc(at.files, mayHoldLabels)) && besideImages(at)
}

// besideImages reports whether images lie at a place, or in the folders beside a file that was named.
func besideImages(at place) bool {
	if at.named != "" {
		around, err := at.tree.placeOf(at.path)
		return err == nil && (besideImages(around) || hasImages(around, maxWrappers))
	}
	return slices.ContainsFunc(at.files, imagefile.HasEnding)
}

// endingOf returns a table's name without its ending, and that in lower case.
func endingOf(name string) (stem, ending string) {
	if strings.EqualFold(filepath.Ext(name), ".gz") {
		name = name[:len(name)-len(".gz")]
	}
	return strings.TrimSuffix(name, filepath.Ext(name)), strings.ToLower(filepath.Ext(name))
}

func isParquet(name string) bool {
	return slices.Contains([]string{".parquet", ".parq"}, strings.ToLower(filepath.Ext(name)))
}

// mayHoldLabels reports whether a file's name is that of a table. Most files of text or JSON are not
// tables, so these need a name that says so.
func mayHoldLabels(name string) bool {
	stem, ending := endingOf(name)
	if isAnyText(ending) {
		words := wordsOf(stem)
		return len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool {
			return splitOfWord(w) == "" && !slices.Contains([]string{"label", "labels", "metadata", "annotations", "list", "image"}, w)
		})
	}
	return isParquet(name) || isWorkbook(ending) || slices.Contains([]string{".csv", ".tsv", ".jsonl", ".ndjson"}, ending)
}

func isWorkbook(ending string) bool {
	return slices.Contains([]string{".xlsx", ".xls", ".ods"}, ending)
}

func isAnyText(ending string) bool { return ending == ".txt" || ending == ".json" }

// tablesIn returns the paths of the files that may be tables of labels, down to the given depth.
func tablesIn(f *folder, depth int) (paths []string) {
	for _, name := range f.others {
		if mayHoldLabels(name) {
			paths = append(paths, filepath.Join(f.path, name))
		}
	}
	if len(paths) > maxTables {
		paths = slices.DeleteFunc(paths, func(path string) bool { return !isParquet(path) })
	}
	for i := 0; depth > 0 && i < len(f.folders); i++ {
		paths = append(paths, tablesIn(f.folders[i], depth-1)...)
	}
	return paths
}

// tableDepth is the number of levels in which tables are searched: the wrappers, and a split.
const tableDepth = maxWrappers + 1

// asksForTable reports whether a flag says that the labels are in a table.
func (o Options) asksForTable() bool {
	return o.Table != job.Table{} && o.Table.Path != job.TableNone
}

// asksForFolders reports whether a flag says that folders name the classes.
func (o Options) asksForFolders() bool { return o.Table.Path == job.TableNone || o.Format == Folder }

// noteTables names the tables that lie beside folders of classes. The files inside these have their
// own note.
func (s *listing) noteTables(paths, inside []string) {
	slices.Sort(inside)
	paths = slices.DeleteFunc(paths, func(path string) bool { _, found := slices.BinarySearch(inside, path); return found })
	if len(paths) == 0 {
		return
	}
	remedy := "--labels " + platform.Quote(paths[0]) + " reads the labels from it"
	if _, ending := endingOf(paths[0]); isWorkbook(ending) {
		remedy = "to read the labels from it, save it as CSV and name that with --labels"
	}
	s.notes = append(s.notes, fmt.Sprintf("the %s %s %s not used, since the folders name the classes: %s",
		plural(len(paths), "table", "tables"), firstOf(paths), plural(len(paths), "is", "are"), remedy))
}

// readLabelled reads a set whose labels are surely in tables.
func readLabelled(ctx context.Context, at place, o request) (Set, error) {
	if o.Table.Path == job.TableNone {
		return Set{}, fmt.Errorf("--labels none asks for folders of classes, and %s has its labels in a table: leave out the flag", at.join(at.named))
	}
	return (&labelled{at: at, o: o}).read(ctx)
}

// labelled reads a set from its tables.
type labelled struct {
	at     place
	o      request
	top    *folder     // nil until it is needed, since a Parquet file may lie among any files
	index  *imageIndex // likewise
	tables []*labelTable
	unused []string // why the other tables are not read
	notes  []string
}

// noTables is the error if no table has labels of the images.
type noTables struct{ error }

func (l *labelled) read(ctx context.Context) (Set, error) {
	paths, err := l.findTables(ctx)
	if err != nil {
		return Set{}, err
	}
	if err := l.readTables(ctx, paths); err != nil {
		return Set{}, err
	}
	if len(l.tables) == 0 {
		why := cmp.Or(strings.Join(l.unused[:min(len(l.unused), 5)], "; "), "want a file of CSV, JSON Lines or Parquet, or name one with --labels")
		return Set{}, noTables{fmt.Errorf("%s has no table with labels of its images: %s", l.at.path, why)}
	}
	s, missing, err := l.listing(ctx)
	if err != nil {
		return Set{}, err
	}
	set, err := readListed(ctx, s, l.o)
	set.Skipped = append(missing, set.Skipped...)
	return set, err
}

// list lists the set's folder, once.
func (l *labelled) list(ctx context.Context) (err error) {
	if l.top == nil {
		l.top, l.notes, err = listFolder(ctx, l.at, l.o.Begin(StageList, 0))
	}
	return err
}

// findTables returns the paths of the tables to read, below the set's folder or absolute. A named table
// of training examples brings the tables of the other splits with it.
func (l *labelled) findTables(ctx context.Context) ([]string, error) {
	want := l.o.Table.Path
	if l.at.named != "" && want == "" {
		return []string{l.at.named}, nil
	}
	if err := l.list(ctx); err != nil {
		return nil, err
	}
	paths := tablesIn(l.top, tableDepth)
	if l.o.Format == Parquet {
		paths = slices.DeleteFunc(paths, func(path string) bool { return !isParquet(path) })
	}
	if want == "" {
		return paths, nil
	}
	chosen, err := l.locate(want)
	if err != nil {
		return nil, fmt.Errorf("--labels %s: %w; the tables in %s are: %s", platform.Quote(want), err, l.at.path, cmp.Or(firstOf(paths), "none"))
	}
	found := []string{chosen}
	for _, path := range paths {
		switch held := partOf(path).split; {
		case path == chosen:
		case partOf(chosen).split == Train && (held == Val || held == Test) && strings.EqualFold(filepath.Ext(path), filepath.Ext(chosen)):
			found = append(found, path)
		default:
			l.leave(path, "--labels names "+chosen)
		}
	}
	return found, nil
}

// locate finds the file of --labels in the set's folder, or else from the working directory.
func (l *labelled) locate(want string) (string, error) {
	path := l.full(want)
	info, err := l.at.tree.Stat(path)
	if err != nil {
		path = want
		info, err = l.at.tree.Stat(path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", errors.New("there is no such file")
	case err != nil:
		return "", err
	case info.IsDir():
		return "", errors.New("this is a folder: name the table's file")
	}
	root, errRoot := filepath.Abs(l.at.path)
	path, err = filepath.Abs(path)
	if below, errBelow := filepath.Rel(root, path); errBelow == nil && filepath.IsLocal(below) {
		path = below
	}
	return path, cmp.Or(errRoot, err)
}

// full returns the path by which a table is opened.
func (l *labelled) full(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return l.at.join(path)
}

// leave records why a table is not read.
func (l *labelled) leave(path, why string) {
	l.unused = append(l.unused, fmt.Sprintf("the table %s is not used: %s", path, why))
}

// isNamed reports whether the user has named this table.
func (l *labelled) isNamed(path string) bool {
	if l.o.Table.Path == "" {
		return l.at.named != ""
	}
	chosen, _ := l.locate(l.o.Table.Path) // findTables has found it
	return path == chosen
}

// readTables reads the tables that have labels. Training comes first, and decides about the columns.
func (l *labelled) readTables(ctx context.Context, paths []string) error {
	list := lists.Map(paths, func(path string) *labelTable { return &labelTable{path: path, part: l.partOf(path)} })
	order := []string{Train, "", Val, Test}
	slices.SortStableFunc(list, func(a, b *labelTable) int {
		return cmp.Or(slices.Index(order, a.split)-slices.Index(order, b.split), a.rank-b.rank)
	})
	for _, t := range list {
		why, err := l.displaced(t), error(nil)
		if why == "" {
			why, err = l.open(ctx, t)
		}
		_, ending := endingOf(t.path)
		switch {
		case err != nil && (ctx.Err() != nil || l.isNamed(t.path) || !errors.Is(err, sheet.ErrWorkbook) && (!isAnyText(ending) || t.Table.Table != nil)):
			return fmt.Errorf("%s: %w", l.full(t.path), err)
		case err != nil:
			l.leave(t.path, err.Error())
		case why != "":
			l.leave(t.path, why)
		default:
			l.tables = append(l.tables, t)
		}
	}
	return nil
}

// displaced says why a table is not read after those that are, or returns "".
func (l *labelled) displaced(t *labelTable) string {
	if strings.Contains(strings.ToLower(filepath.Base(t.path)), "submission") && !l.isNamed(t.path) {
		return "it is an answer for a competition"
	}
	for _, other := range l.tables {
		if other.split == Train && t.split == "" || other.split == t.split && other.rank < t.rank {
			remedy := "--labels " + platform.Quote(t.path) + " reads it instead"
			if t.split == Test {
				remedy = "--test-split " + platform.Quote(t.name) + " chooses it"
			}
			return fmt.Sprintf("%s is read; %s", other.path, remedy)
		}
	}
	return ""
}
