package rules

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
	"convoy/internal/text"
	"convoy/job"
)

// A folder often has DICOM files, or other imagefile.Further images, beside their exports. Those are the same
// images twice. So further images are examples only if the others give no set, or `--exclude none` says so. A
// run's job file does not record that choice, so it must depend only on the files and the flags.

// find lists the examples with their labels and splits. It decodes no image.
func (v *inventory) find(ctx context.Context) (*listing, error) {
	wide := v.with(reading.Reading{})
	s, err := v.findListed(ctx)
	further, dicom := v.countFurther()
	if further == 0 || ctx.Err() != nil {
		return s, err
	}
	strays := minor(v.countUsual(), further)                            // the others are previews or figures, if anything
	released := v.o.Recorded && v.o.Values.Intensity == job.Intensity{} // see Read
	asked := v.at.Tree.Excluded.Complete && dicom > 0 && !released && !v.areExported()
	isSet := err == nil && s.Check(s.forDecoding(v.o).Options) == nil && (len(s.Classes) > 1 || !strays)
	if !asked && (isSet || reading.IsAmbiguity(err) && !strays) {
		return s, err
	}
	if err := wide.widen(ctx); err != nil {
		return nil, err
	}
	all, errAll := wide.findListed(ctx)
	if errAll == nil {
		all.subjects = wide.subjects
	} else if !asked && further <= v.countUsual() {
		return s, err
	}
	return all, errAll
}

// passed yields the files that may be images, but are neither listed as such nor excluded.
func (v *inventory) passed() iter.Seq2[string, imagefile.Kind] {
	return func(yield func(string, imagefile.Kind) bool) {
		if v.all == nil {
			return
		}
		for f := range v.all.Walk {
			for _, name := range f.Others {
				path := filepath.Join(f.Path, name)
				if kind, is := f.Kinds[name]; is && !v.at.Tree.Excluded.Has(path) && !yield(path, kind) {
					return
				}
			}
		}
	}
}

func (v *inventory) countFurther() (all, dicom int) {
	for _, kind := range v.passed() {
		if kind.Standing == imagefile.Further {
			all++
		}
		if kind == dicomImage {
			dicom++
		}
	}
	return all, dicom
}

var dicomImage = imagefile.Kind{Standing: imagefile.Further, Name: imagefile.DICOM}

// usual returns the listed images that are not excluded.
func (v *inventory) usual() []string {
	if v.all == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(v.all.ImagePaths()), v.at.Tree.Excluded.Has)
}

func (v *inventory) countUsual() int { return len(v.usual()) }

// areExported reports whether most DICOM files have the name of another image.
func (v *inventory) areExported() bool {
	stem := func(path string) string { return withoutEnding(withoutEnding(filepath.Base(path))) } // 1.dcm.png
	stems, exported, all := setOf(lists.Map(v.usual(), stem)), 0, 0
	for path, kind := range v.passed() {
		if kind != dicomImage {
			continue
		}
		all++
		if stems[stem(path)] {
			exported++
		}
	}
	return most(exported, all)
}

// widen makes the further images of a new inventory count as images.
func (v *inventory) widen(ctx context.Context) error {
	if v.wider == nil {
		wider := newInventory(v.at, v.o).cache
		wider.listed, wider.subjects = v.listed, map[string]dicomfile.Subject{}
		top := v.all
		if !v.o.NamesSources() {
			top = v.withoutArchives(wider)
		}
		if err := v.describe(ctx, top, wider.subjects); err != nil {
			return err
		}
		wider.all, v.wider = widened(top, wider.subjects), wider
	}
	v.cache = v.wider
	return nil
}

// withoutArchives leaves out the archives that were opened because no usual images lie unpacked, if
// further ones do. A set often lies beside the archive that it came from.
func (v *inventory) withoutArchives(noted *cache) *tree.Folder {
	var archives []string
	unpacked := v.prune(v.all, none, func(path string) bool {
		m := v.at.Tree.Mounts[v.at.Join(path)]
		if m == nil || !v.at.Tree.IsFolder(v.at.Join(path)) {
			return false
		}
		archives = append(archives, filepath.Base(m.File))
		return true
	})
	if further, _ := (&inventory{at: v.at, cache: &cache{all: unpacked}}).countFurther(); further <= tree.MaxPreviews || archives == nil {
		return v.all
	}
	noted.listed = append(slices.Clip(noted.listed), tree.Unopened(archives))
	return unpacked
}

// describe reads the headers of the DICOM files in top, and adds those that are images to subjects.
func (v *inventory) describe(ctx context.Context, top *tree.Folder, subjects map[string]dicomfile.Subject) error {
	var paths []string
	for f := range top.Walk {
		for _, name := range f.Others {
			if f.Kinds[name] == dicomImage {
				paths = append(paths, filepath.Join(f.Path, name))
			}
		}
	}
	about, noImage := make([]dicomfile.Subject, len(paths)), make([]bool, len(paths))
	advance := v.o.Begin(dataset.StageHeaders, len(paths))
	reach := v.at.Prefetch(len(paths), func(i int) string { return paths[i] }, tree.HeadBytes)
	err := threads.For(ctx, len(paths), len(paths), func(i int) error {
		reach(i)
		about[i], noImage[i] = dicomfile.Describe(v.at, paths[i])
		advance(1)
		return nil
	})
	for i, path := range paths {
		if !noImage[i] {
			subjects[path] = about[i]
		}
	}
	return err
}

// widened returns a copy of f in which the further images are images, except DICOM files that subjects lacks.
func widened(f *tree.Folder, subjects map[string]dicomfile.Subject) *tree.Folder {
	wide := *f
	wide.Images, wide.Others, wide.Kinds, wide.Folders = slices.Clone(f.Images), nil, maps.Clone(f.Kinds), nil
	for _, name := range f.Others {
		_, hasPixels := subjects[filepath.Join(f.Path, name)]
		switch kind := f.Kinds[name]; {
		case kind == dicomImage && !hasPixels:
			wide.Others, wide.Kinds[name] = append(wide.Others, name), imagefile.Kind{Name: kind.Name}
		case kind.Standing == imagefile.Further:
			wide.Images = append(wide.Images, name)
		default:
			wide.Others = append(wide.Others, name)
		}
	}
	slices.Sort(wide.Images)
	wide.Total = len(wide.Images)
	for _, inner := range f.Folders {
		inner = widened(inner, subjects)
		wide.Folders, wide.Total = append(wide.Folders, inner), wide.Total+inner.Total
	}
	return &wide
}

// tellPassed adds the notes about files that are left out for their format.
func (v *inventory) tellPassed(s *listing) {
	read := v
	if s.subjects != nil {
		read = &inventory{at: v.at, cache: v.wider}
	}
	var passed tree.Passed
	for path, kind := range read.passed() {
		passed.Add(path, kind)
	}
	remedy := "give them the usual ending of their format, such as .heic, .jp2 or .bmp"
	if _, dicom := read.countFurther(); dicom > 0 {
		others := excludingLike(v.usual())
		remedy = "exclude the others" + text.If(others.Exclude != "", " with `"+others.String()+"`")
	}
	s.Notes.Add(passed.Notes("to read them, " + remedy)...)
}

// unusedDICOM asks about the DICOM files that s leaves out. It returns nil if the other images are their exports.
func (v *inventory) unusedDICOM(s *listing) *reading.Ambiguity {
	var paths []string
	for path, kind := range v.passed() {
		if kind == dicomImage {
			paths = append(paths, path)
		}
	}
	n := len(paths)
	if s.subjects != nil || n == 0 || v.areExported() {
		return nil
	}
	return &reading.Ambiguity{
		Question: fmt.Sprintf("%s, such as %s, %s not used, since the other images in %s give a set", text.NumberOf(n, "DICOM file"), paths[0], dataset.Plural(n, "is", "are"), v.at.Path),
		Choices: []reading.Choice{
			{Meaning: "only the DICOM files are examples", Add: excludingLike(v.usual())},
			{Meaning: "all images are examples", Add: tree.Excluding(job.TableNone)},
			assume(reading.Choice{Meaning: "only those are examples", Add: excludingLike(paths)}),
		},
	}
}

// excludingLike leaves out the files with the endings of these. It does nothing if one has no ending.
func excludingLike(paths []string) reading.Reading {
	patterns := map[string]bool{}
	for _, path := range paths {
		if imagefile.Ending(path) == "" {
			return reading.Reading{}
		}
		patterns["*"+tree.Literal(filepath.Ext(path))] = true
	}
	return tree.Excluding(strings.Join(slices.Sorted(maps.Keys(patterns)), ","))
}

// explainPassed names the formats that are not read, if they are the likely cause of an error.
func (v *inventory) explainPassed(err error) error {
	if reading.IsAmbiguity(err) || v.all == nil {
		return err
	}
	read := &inventory{at: v.at, cache: cmp.Or(v.wider, v.cache)}
	var passed tree.Passed
	named, message := false, err.Error()
	for path, kind := range read.passed() {
		passed.Add(path, kind)
		name := filepath.Base(path)
		stem := name[:max(0, len(name)-len(imagefile.Ending(name)))]
		named = named || kind.Standing != imagefile.NoImage && (strings.Contains(message, name+`"`) || strings.Contains(message, `"`+stem+`"`)) // by a row
	}
	others := 0
	for f := range read.all.Walk {
		others += len(f.Others)
	}
	switch n, images := passed.Foreign(), read.countUsual(); {
	case images == 0 && n > 1 && 3*n >= others, n == others && n > images: // each may have a file of labels
		return passed.Error(v.at.Path)
	case named || n > 1 && !minor(n, images) && images > 0:
		return fmt.Errorf("%w. There %s %s", err, dataset.Plural(n, "is", "are"), passed.Unread())
	}
	return err
}
