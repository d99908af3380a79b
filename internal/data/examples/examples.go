// Package examples reads the file in which the Python package hands over a data set. Unlike a table of
// labels, it leaves nothing to infer: it numbers its classes, also those without an example, and its
// names and paths are exact.
//
// The file is written in one pass, so its index comes last:
//
//	a line of text, so that the file does not pass for its first image
//	image files, one after the other
//	a Header, as a line of JSON
//	an Example on each further line
//	optionally {"columns": [HEADING, …]}, and then a line of Details for each example
//	the offset of the Header, in 8 bytes, little-endian
//
// For regression, the Header has "targets": ["count", "area"] and no classes, and each Example has
// "values": [27, 0.5] and no labels. Leave both keys out otherwise: older programs refuse them.
//
// If a Dataset has random code that Convoy cannot translate, Python stores "draws": K versions of each
// training example. Draw 0 is an ordinary Example. The lines of the other draws follow all ordinary examples, in
// any order. Each has its own image and labels, a "draw" from 1, and as its "item" the index of draw 0's line.
// The count and the details include these lines.
//
// Runs name such files in their job.yaml, so the format must stay readable.
package examples

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/target"
)

// Ending ends the name of such a file.
const Ending = ".convoy-examples"

// HasEnding reports whether a file's name has the Ending.
func HasEnding(name string) bool { return strings.HasSuffix(name, Ending) }

// Header describes the whole set.
type Header struct {
	Count      int      `json:"count"`             // of the lines of examples
	Classes    int      `json:"classes"`           // 0 if the images are unlabelled, or have Targets
	ClassNames []string `json:"class_names"`       // one for each class, or none
	Targets    []string `json:"targets,omitempty"` // their names, for regression
	RGB        bool     `json:"rgb"`               // grey images get three channels too
	// Exact says that a script has prepared the images in this file. They keep their pixels, sizes and order.
	// All images then have three channels with RGB, and otherwise one.
	Exact bool `json:"exact,omitempty"`
	// Draws is the number of stored versions of each training example, or 0. It needs Exact.
	Draws int `json:"draws,omitempty"`
	// TrainAll says that no example may be held out. The file then has only training examples.
	TrainAll bool `json:"train_all,omitempty"`
}

// Example is an image with its labels. Examples with the same name have the same image and group.
type Example struct {
	Name   string    `json:"name"`
	Split  string    `json:"split"`
	Labels []int32   `json:"labels"`           // ascending; the set is multi-label unless each example has one
	Values []float64 `json:"values,omitempty"` // one for each target
	Group  string    `json:"group"`
	// The image is the file at Path, or else Size bytes at Offset in this file.
	Path   string `json:"path"`
	Offset int64  `json:"offset"`
	Size   int64  `json:"size"`
	// Draw is above 0 for a further version of the training example with the index Item.
	Draw int `json:"draw,omitempty"`
	Item int `json:"item,omitempty"`

	Details `json:"-"`
}

// File is an fs.FS of the images, by the names of their examples.
type File struct {
	Header
	Examples []Example // without the further draws
	Columns  []string  // the headings of their Cells
	// FurtherDraws has draw 1 of all training examples in their order, then draw 2, and so on.
	FurtherDraws []Example

	path    string
	files   *tree.Tree
	content *io.SectionReader
	byName  map[string]*Example
}

// Open reads and checks the index. The images can be read until files is closed.
func Open(files *tree.Tree, path string) (*File, error) {
	content, err := files.Content(path)
	if err != nil {
		return nil, err
	}
	f := &File{path: path, files: files, content: content, byName: map[string]*Example{}}
	if err := f.readIndex(); err != nil {
		return nil, fmt.Errorf("%s cannot be read (%w): delete it, and give the data in Python again", path, err)
	}
	f.nameFiles()
	for _, all := range [][]Example{f.Examples, f.FurtherDraws} {
		for i := range all {
			f.byName[all[i].Name] = &all[i]
		}
	}
	return f, nil
}

func (f *File) readIndex() error {
	var trailer [8]byte
	end := f.content.Size() - int64(len(trailer))
	if _, err := f.content.ReadAt(trailer[:], end); err != nil {
		return err
	}
	start := int64(binary.LittleEndian.Uint64(trailer[:]))
	if start < 0 || start > end {
		return errors.New("it has no index")
	}
	lines := json.NewDecoder(io.NewSectionReader(f.content, start, end-start))
	lines.DisallowUnknownFields()
	if err := lines.Decode(&f.Header); err != nil {
		return err
	}
	if err := f.check(); err != nil {
		return err
	}
	for i := range f.Count {
		var e Example
		if err := lines.Decode(&e); err != nil {
			return fmt.Errorf("example %d: %w", i, err)
		}
		if err := cmp.Or(e.check(f.Classes, start), e.checkValues(len(f.Targets))); err != nil {
			return fmt.Errorf("example %d: %w", i, err)
		}
		if f.TrainAll && e.Split != dataset.Train {
			return fmt.Errorf("example %d is in the split %s, but all examples should train", i, e.Split)
		}
		f.Examples = append(f.Examples, e)
	}
	if err := f.readDetails(lines); err != nil {
		return err
	}
	return f.separateDraws()
}

func (h Header) check() error {
	switch {
	case h.Classes < 0 || h.Classes > dataset.MaxClasses:
		return fmt.Errorf("%d classes, want at most %d", h.Classes, dataset.MaxClasses)
	case len(h.ClassNames) > 0 && len(h.ClassNames) != h.Classes:
		return fmt.Errorf("%d names for %d classes", len(h.ClassNames), h.Classes)
	case len(h.Targets) > 0 && h.Classes > 0:
		return errors.New("both classes and targets")
	case len(h.Targets) > 0:
		if err := dataset.CheckTargetNames(h.Targets); err != nil {
			return err
		}
	}
	return cmp.Or(h.checkDraws(), dataset.AffordExamples(h.Count, 2*dataset.FileBytes))
}

func (e Example) check(classes int, imageBytes int64) error {
	if !slices.Contains(dataset.Splits, e.Split) {
		return fmt.Errorf("unknown split %.40q", e.Split)
	}
	if e.Offset < 0 || e.Size < 0 || e.Size > imageBytes-e.Offset {
		return errors.New("its image lies outside the file")
	}
	previous := int32(-1)
	for _, label := range e.Labels {
		if label <= previous || int(label) >= classes {
			return fmt.Errorf("label %d, want ascending labels from 0 to %d", label, classes-1)
		}
		previous = label
	}
	return nil
}

func (e Example) checkValues(targets int) error {
	if len(e.Values) != targets {
		return fmt.Errorf("%d values for %d targets", len(e.Values), targets)
	}
	return dataset.CheckNumbers(e.Values)
}

// Kind returns the kind of the examples' targets.
func (f *File) Kind() target.Kind {
	notOne := func(e Example) bool { return len(e.Labels) != 1 }
	switch {
	case len(f.Targets) > 0:
		return target.Numbers
	case slices.ContainsFunc(f.Examples, notOne) || slices.ContainsFunc(f.FurtherDraws, notOne):
		return target.Several
	}
	return target.One
}

// Open opens the image of an example.
func (f *File) Open(name string) (fs.File, error) {
	e, found := f.byName[name]
	if !found {
		return nil, fs.ErrNotExist
	}
	if e.Path == "" {
		return tree.Made{name: io.NewSectionReader(f.content, e.Offset, e.Size)}.Open(name)
	}
	if !f.files.IsFile(e.Path) { // opening a pipe would wait
		return nil, fmt.Errorf("there is no file %s", e.Path)
	}
	return f.files.Open(e.Path)
}

// Embeds reports whether the image of one of the examples is in this file.
func (f *File) Embeds(name string) bool { return f.byName[name].Path == "" }
