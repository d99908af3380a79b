package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// --train-from, --val-from and --test-from name a source for a split. A table brings its own labels. A
// folder, an archive, a list or the values of a column only select images, which the rules then label.

// splitFolder is a folder with the images of a split.
type splitFolder struct {
	path, split string
	detected    bool // no flag names it, so it may lack labels
}

// sourceFlag returns the flag of a split.
func sourceFlag(l *job.Layout, split string) *string {
	return []*string{&l.TrainFrom, &l.ValFrom, &l.TestFrom}[slices.Index(dataset.Splits, split)]
}

// division is what the sources say.
type division struct {
	*inventory
	surveyed []*surveyed
	folders  map[string]*tree.Folder
	given    map[string]string // the flag of each split that has one
	selected map[string]string // the split of each image that a folder or a list names
	tables   []*surveyed       // with labels
	taken    map[string]bool   // these and their images, and the bare lists
	missing  []string          // as in listing, for the lines of lists
}

// readSources reads a set of which flags name some splits.
func (v *inventory) readSources(ctx context.Context) (*listing, error) {
	if v.at.Named != "" {
		v.o.Table.Path, v.at.Named = cmp.Or(v.o.Table.Path, v.at.Named), ""
	}
	d, err := v.divide(ctx)
	if err != nil {
		return nil, err
	}
	var parts []*listing
	if len(d.selected) > 0 || d.given[dataset.Train] == "" {
		s, err := d.readRest(ctx)
		if err != nil {
			return nil, err
		}
		parts = append(parts, s)
	}
	if len(d.tables) > 0 {
		s, err := d.readTables(ctx, parts)
		if err != nil {
			return nil, err
		}
		parts = append(parts, s)
	}
	s := merge(parts)
	s.missing = slices.Concat(s.missing, d.missing)
	for _, split := range dataset.Splits {
		if d.given[split] != "" && s.InSplit(split) == 0 {
			return nil, fmt.Errorf("%s: none of its images has a label: name a folder of class folders, or the table of their labels", d.given[split])
		}
	}
	s.mergeWidths(v.o.Rules)
	return s, s.checkLearnable(v.o.Options)
}

// divide finds the sources.
func (v *inventory) divide(ctx context.Context) (d *division, err error) {
	for _, split := range dataset.Splits {
		if err := v.openNamed(ctx, *sourceFlag(&v.o.Layout, split)); err != nil {
			return nil, err
		}
	}
	if err := v.list(ctx); err != nil {
		return nil, err
	}
	d = &division{inventory: v, folders: v.top.ByPath(), given: map[string]string{}, selected: map[string]string{}, taken: map[string]bool{}}
	d.surveyed = v.survey(ctx)
	paths := map[string][]string{}
	for _, split := range dataset.Splits {
		if want := *sourceFlag(&v.o.Layout, split); want != "" {
			d.given[split] = "--" + split + "-from " + platform.Quote(want)
			if paths[split], err = d.resolve(want, split); err != nil {
				return nil, fmt.Errorf("%s: %w", d.given[split], err)
			}
		}
	}
	for _, split := range dataset.Splits {
		if len(paths[split]) == 0 {
			delete(d.given, split)
		}
		for _, path := range paths[split] {
			if err := d.add(ctx, path, split); err != nil {
				return nil, fmt.Errorf("%s: %w", d.given[split], err)
			}
		}
	}
	d.detectFolders()
	d.detectValues(ctx, paths[dataset.Train])
	return d, nil
}

// resolve returns the paths that a flag names. If it names values of a column of splits, these are the
// tables with that column, which then serve as lists. Those with their own images need no list.
func (d *division) resolve(want, split string) ([]string, error) {
	paths, err := d.locate(want)
	having := lists.Where(d.surveyed, func(t *surveyed) bool {
		return t.splits != nil && slices.ContainsFunc(t.splits.Values, func(cell string) bool {
			return namesValue(want, cell) && (err != nil || splitIn(t.splits, cell) == "")
		})
	})
	if t := lists.Find(d.surveyed, func(t *surveyed) bool { return t.splits != nil }); len(having) == 0 && err != nil && t != nil {
		return nil, fmt.Errorf("%w, and the column %s has only %s", err, t.splits, few(t.splits.Values[1:]))
	} else if len(having) == 0 {
		return paths, err
	}
	*sourceFlag(&d.values, split) = want
	return pathsOfTables(lists.Where(having, func(t *surveyed) bool { return t.content == nil })), nil
}

// add takes a folder, a table or a list for a split.
func (d *division) add(ctx context.Context, path, split string) error {
	if f := d.folders[path]; f != nil {
		return d.addFolder(f, split)
	} else if !d.at.Tree.IsFile(d.full(path)) || d.at.Tree.IsArchive(d.full(path)) {
		return fmt.Errorf("it is not inside %s, or --exclude leaves it out: name a folder around all splits as the data set", d.at.Path)
	}
	l := d.reader(path)
	t := l.examine(ctx, path)
	if t.unchosen != nil || t.why == errSkipped.Error() {
		return cmp.Or(t.unchosen, errSkipped)
	} else if t.labelled() && (t.splits == nil || t.content != nil) && !d.pathsLabel(t) {
		d.addTable(t, split)
		return nil
	}
	list, err := l.readList(ctx, t)
	switch {
	case err != nil:
		return err
	case len(list.images) == 0:
		return fmt.Errorf("%s: name a folder, a table, or a list with an image in each line", cmp.Or(t.why, "it names no image"))
	case len(list.missing) > 0 && !d.o.SkipBroken:
		return fmt.Errorf("no single image matches %s, such as %.80q: correct the list, add the files, or leave them out with `--skip-broken`", text.NumberOf(len(list.missing), "line"), list.missing[0])
	case len(list.of(split)) == 0:
		return errors.New("it gives no image to this split: leave out the flag")
	}
	for _, line := range list.missing {
		d.missing = append(d.missing, fmt.Sprintf("%.200s (row in the list for %s: no single image matches it)", line, split))
	}
	d.taken[path] = !t.labelled()
	return d.selectAll(list.of(split), split)
}

// pathsLabel reports whether a flag takes the labels of a table's images from their paths.
func (d *division) pathsLabel(t *surveyed) bool {
	var s *listing
	if d.o.TargetInPaths() {
		s, _ = d.readPathTargets() // the rules report the error
	} else if d.o.Layout.LabelPattern != "" {
		s, _ = d.readPattern(d.o.Layout.LabelPattern) // likewise
	} else if d.o.AsksForFolders() || t.aside {
		s, _ = d.listFolders() // likewise
	}
	return s != nil && len(s.view().within(viewOf(t.images))) > 0
}

func (d *division) addTable(t *surveyed, split string) {
	t.part = part{name: t.name, split: split}
	d.tables, d.taken[t.path] = append(d.tables, t), true
	maps.Copy(d.taken, setOf(t.images))
}

// addFolder takes the images in f. If it has no class folders, it may have a table of its own.
func (d *division) addFolder(f *tree.Folder, split string) error {
	outside := func(path string) bool {
		return path != "" && !strings.HasPrefix(path, f.Path+string(filepath.Separator))
	}
	own := slices.DeleteFunc(slices.Clone(d.surveyed), func(t *surveyed) bool {
		return !t.labelled() || t.aside || t.ending != "" || t.content != nil && outside(t.path) || slices.ContainsFunc(t.images, outside)
	})
	free := d.o.Table.Path == "" && d.o.Layout.LabelPattern == ""
	switch {
	case len(own) > 0 && f.Total == 0, len(own) == 1 && free && !newLayout(d.at, dataset.Options{}).holdsClasses(f):
		for _, t := range own {
			d.addTable(t, split)
		}
		maps.Copy(d.taken, setOf(slices.Collect(f.ImagePaths())))
		return nil
	case f.Total == 0:
		return cmp.Or(f.Err, errors.New("it holds no images: name another folder"))
	}
	d.splitFolders = append(d.splitFolders, splitFolder{path: f.Path, split: split})
	return d.selectAll(slices.Collect(f.ImagePaths()), split)
}

// selectAll gives images to a split. Held-out images may be a part of the training images' folder.
func (d *division) selectAll(images []string, split string) error {
	carves := slices.ContainsFunc(d.splitFolders, func(s splitFolder) bool { return s.split == dataset.Train })
	for _, image := range images {
		if before := d.selected[image]; before != "" && before != split && !(before == dataset.Train && carves) {
			return fmt.Errorf("%s also has %s: keep each image in one split", d.given[before], image)
		}
		d.selected[image] = split
	}
	return nil
}

// detectFolders adds the held-out folders beside the training folder, for splits without a flag.
func (d *division) detectFolders() {
	if len(d.splitFolders) == 0 || d.splitFolders[0].split != dataset.Train {
		return
	}
	around, _ := filepath.Split(d.splitFolders[0].path)
	unnamed := lists.Where(d.folders[strings.TrimSuffix(around, string(filepath.Separator))].Folders, func(f *tree.Folder) bool {
		return !slices.ContainsFunc(d.splitFolders, func(s splitFolder) bool { return s.path == f.Path })
	})
	for _, split := range dataset.Splits[1:] {
		if best := named(unnamed, split); best != nil && d.given[split] == "" {
			d.splitFolders = append(d.splitFolders, splitFolder{best[0].Path, split, true})
			for image := range best[0].ImagePaths() {
				d.selected[image] = cmp.Or(d.selected[image], split)
			}
		}
	}
}

// detectValues adds the held-out rows of tables whose training rows a flag has named by their value.
func (d *division) detectValues(ctx context.Context, tables []string) {
	for i := 0; i < len(tables) && d.values.TrainFrom != ""; i++ {
		t := d.reader(tables[i]).examine(ctx, tables[i])
		for row, image := range t.images {
			if split := t.splitAt(row); isHeldOut(split) && image != "" {
				d.selected[image] = cmp.Or(d.selected[image], split)
			}
		}
	}
}

// readRest labels the images that no source's table does, and gives them their splits.
func (d *division) readRest(ctx context.Context) (*listing, error) {
	trainTable := len(d.tables) > 0 && d.tables[0].split == dataset.Train
	var unused []string
	rest := d.without(func(image string) bool {
		if d.given[dataset.Train] != "" && d.selected[image] == "" && !d.taken[image] {
			unused = append(unused, image)
			return true
		}
		return d.taken[image] && (!trainTable || d.selected[image] == "")
	}, func(path string) bool { return d.taken[path] && !(trainTable && d.tables[0].path == path) })
	rest.o.Whole, rest.o.TestSplit = d.o.Whole || trainTable, ""
	if len(d.tables) > 0 && d.o.Table.Path == "" && d.o.Table.TargetColumn == "" {
		if s, err := rest.listFolders(); err == nil && len(s.Classes) > 1 && slices.Contains(namedLikeStorage(s.Classes), false) { // the flags for columns are for the sources
			rest.o.Table = job.Table{GroupColumn: d.o.Table.GroupColumn}
		}
	}
	s, err := rest.decide(ctx)
	if err != nil {
		return nil, err
	}
	s.restoreVal()
	kept := s.Files[:0]
	for _, f := range s.Files {
		if split := d.selected[f.Path]; split == "" && d.given[f.Split] != "" {
			unused = append(unused, f.Path)
		} else {
			f.Split = cmp.Or(split, f.Split)
			kept = append(kept, f)
		}
	}
	s.Files = kept
	if len(unused) > 0 {
		s.Notes.Add(notice.Notef("outside_splits", "the sources of the splits leave out %s, such as %s", text.NumberOf(len(unused), "image"), unused[0]))
	}
	return s, nil
}

// readTables reads the sources that have labels. rest has the other images, if there are any.
func (d *division) readTables(ctx context.Context, rest []*listing) (*listing, error) {
	first, paths := d.tables[0], pathsOfTables(d.tables)
	var listed view
	if len(rest) > 0 {
		listed = rest[0].view()
	} else if d.o.Table.Path != "" && !d.taken[filepath.Clean(d.o.Table.Path)] || d.o.Layout.LabelPattern != "" {
		return nil, fmt.Errorf("%s has labels of its own: leave out --labels and --label-pattern", d.given[dataset.Train])
	}
	l := d.without(func(image string) bool { _, is := listed[image]; return is }, none).reader(paths...)
	l.o.Whole, l.parts = true, map[string]part{}
	for _, t := range d.tables {
		if _, twice := l.parts[t.path]; twice {
			return nil, fmt.Errorf("%s is the source of two splits: keep each image in one split", t.path)
		}
		l.parts[t.path] = t.part
	}
	if first.split == dataset.Train {
		paths = append(paths, slices.DeleteFunc(d.heldOutBeside(first.path), func(path string) bool { return d.taken[path] || d.given[partOf(path).split] != "" })...)
	} else if len(rest) > 0 {
		l.o.Table.Separator = cmp.Or(l.o.Table.Separator, rest[0].separator)
		classes := setOf(rest[0].Classes)
		known := lists.Find(first.columns, func(c *sheet.Column) bool {
			return c.Count(func(cell string) bool { return classes[cell] }) == len(c.Cells)
		})
		if known != nil && len(first.Labels) == 0 && !sheet.IsNumber(known.Cell(0)) {
			l.o.Table.LabelColumn = known.Flag()
		}
	}
	return l.read(ctx, paths...)
}
