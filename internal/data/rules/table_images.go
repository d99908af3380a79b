package rules

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/text/charset"
)

// imageIndex finds the images that the cells of a table name. A name may lack the ending or folders,
// have folders of another machine, or differ in letter case, slashes and leading zeros.
type imageIndex struct {
	images    []indexed
	folders   map[string]bool // their names in lower case
	depth     int             // the most parts of a path
	tails     map[tailKind]map[string][]int
	uploads   map[string][]string // see beforeUpload
	cases     map[caseKey]byKey   // see findCases
	omitted   map[string]bool     // by path; such an image is a row's last resort
	unescapes bool                // a cell may have the escapes of package csvout
}

// indexed is an image file.
type indexed struct {
	path    string // as in a listing
	key     string // tidy, and in lower case
	split   string // that its folder names, or ""
	marking bool   // one of its folders is called masks, or the like
	// companion means that one of its folders is called masks, thumbnails, or the like.
	companion bool
}

// tailKind says how much of a path is compared: its last parts, with or without the ending.
type tailKind struct {
	parts  int
	ending bool
}

// indexImages indexes the images in the set's folder, once.
func (v *inventory) indexImages(ctx context.Context) error {
	if err := v.list(ctx); err != nil || v.index != nil {
		return err
	}
	if v.indexed == nil {
		v.indexed = &imageIndex{folders: map[string]bool{}, tails: map[tailKind]map[string][]int{}, cases: map[caseKey]byKey{}, images: make([]indexed, 0, v.all.Total)}
		v.indexed.add(v.all, 1, false)
	}
	v.index = new(*v.indexed)
	v.index.omitted, v.index.unescapes = v.omitted, !v.o.Rules.First()
	return dataset.AffordExamples(len(v.index.images), 2*dataset.FileBytes)
}

func (x *imageIndex) add(f *tree.Folder, depth int, marking bool) {
	x.depth = max(x.depth, depth)
	split, companion := folderPart(f.Path).split, slices.ContainsFunc(strings.Split(strings.ToLower(tidy(f.Path)), "/"), isCompanion)
	for _, name := range f.Images {
		name = filepath.Join(f.Path, name)
		x.images = append(x.images, indexed{name, strings.ToLower(tidy(name)), split, marking, companion})
	}
	for _, inner := range f.Folders {
		x.folders[strings.ToLower(inner.Name)] = true
		x.add(inner, depth+1, marking || markingWords.spell(inner.Name))
	}
}

// tidy returns a path with slashes and composed letters.
func tidy(name string) string {
	return path.Clean(strings.ReplaceAll(norm.NFC.String(charset.UTF8([]byte(name))), `\`, "/"))
}

// withoutEnding removes an image's ending.
func withoutEnding(name string) string {
	if imagefile.HasEnding(name) || imagefile.HasFurtherEnding(name) {
		return strings.TrimSuffix(name, path.Ext(name))
	}
	return name
}

// stemKey makes names without an ending equal if a spreadsheet may have turned one into the other.
func stemKey(stem string) string {
	dir, name := path.Split(stem)
	return dir + labels.Fold(name)
}

// endingWith returns the images whose paths end with a tidy name. Do not change the result.
func (x *imageIndex) endingWith(name string) []int {
	name = strings.ToLower(name)
	parts := 1 + strings.Count(name, "/")
	if parts > x.depth {
		return nil
	}
	if imagefile.HasEnding(name) || imagefile.HasFurtherEnding(name) {
		if found := x.byTail(tailKind{parts, true})[name]; found != nil {
			return found
		}
	}
	return x.byTail(tailKind{parts, false})[stemKey(name)]
}

// byTail groups the images by the ends of their paths, when that is first needed.
func (x *imageIndex) byTail(kind tailKind) map[string][]int {
	if x.tails[kind] != nil {
		return x.tails[kind]
	}
	groups := make(map[string][]int, len(x.images))
	for i, image := range x.images {
		cut, parts := len(image.key), 0
		for ; parts < kind.parts && cut >= 0; parts++ {
			cut = strings.LastIndexByte(image.key[:cut], '/')
		}
		tail := image.key[cut+1:]
		if !kind.ending {
			tail = stemKey(withoutEnding(tail))
		}
		if parts == kind.parts {
			groups[tail] = append(groups[tail], i)
		}
	}
	x.tails[kind] = groups
	return groups
}

// annotationWords name folders that hold both tables and masks.
var annotationWords = vocabulary("annotation segmentation groundtruth gt")

// maxAlike is the number of images of one name among which a row's table and split may choose.
const maxAlike = 64

// matching returns the images that a tidy name may mean, and whether it has folders that these lack.
// Do not change the result.
func (x *imageIndex) matching(name string) (found []int, shortened bool) {
	found = x.endingWith(name)
	for rest := name; len(found) == 0; {
		dropped, tail, more := strings.Cut(rest, "/")
		if !more {
			return nil, false
		}
		dropped, rest, found, shortened = strings.ToLower(dropped), tail, x.endingWith(tail), true
		if x.folders[dropped] && len(found) <= maxAlike { // cat/1.jpg is not dog/1.jpg
			found = slices.DeleteFunc(slices.Clone(found), func(i int) bool {
				key := x.images[i].key
				return strings.Count(key, "/") > strings.Count(tail, "/") && !strings.Contains("/"+key, "/"+dropped+"/")
			})
		}
	}
	return found, shortened
}

// find returns the images that a cell of a table may mean in a row of this split. It is one unless
// the file is missing or the name is ambiguous.
func (x *imageIndex) find(name string, t *labelTable, split string) (found []int, shortened bool) {
	dir := tidy(t.folder())
	if annotationWords.spell(path.Base(dir)) && !strings.HasPrefix(name, "../") { // the images in there are masks
		dir = path.Dir(dir)
	}
	if dir != "." {
		found = x.endingWith(path.Join(dir, name))
	}
	if len(found) == 0 {
		found, shortened = x.matching(name)
	}
	sole := len(found) == 1 && t.split != dataset.Train
	if sole || len(found) > maxAlike {
		return found, shortened
	}
	found = slices.Clone(found)
	if t.split == dataset.Train && t.splits == nil && !strings.Contains(name, "/") { // test images may have the same numbers
		found = slices.DeleteFunc(found, func(i int) bool { return x.images[i].split == dataset.Test })
	}
	beside := func(m indexed) bool { return strings.HasPrefix(m.key, strings.ToLower(dir)+"/") }
	for _, better := range []func(indexed) bool{
		beside,
		func(m indexed) bool {
			return strings.Count(m.key, "/") == strings.Count(path.Join(dir, name), "/") && (dir == "." || beside(m) || !m.companion)
		},
		func(m indexed) bool { return !m.marking },
		func(m indexed) bool { return m.split == split },
		func(m indexed) bool { return m.split == dataset.Train },
		func(m indexed) bool {
			own := "/" + tidy(m.path)
			return strings.HasSuffix(own, "/"+name) || strings.HasSuffix(withoutEnding(own), "/"+name)
		},
		func(m indexed) bool { return !x.omitted[m.path] },
		func(m indexed) bool { return !m.companion },
	} {
		found = preferring(found, func(i int) bool { return better(x.images[i]) })
	}
	return found, shortened
}

// has reports whether a cell names an image here.
func (x *imageIndex) has(cell string) bool { return len(x.meant(cell)) > 0 }

// isEntry reports whether a cell names an image, here or elsewhere.
func (x *imageIndex) isEntry(cell string) bool {
	return imagefile.HasEnding(cell) && !strings.ContainsAny(cell, ",;|\t") || x.has(cell)
}
