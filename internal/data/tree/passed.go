package tree

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// Passed counts the files that may be images and are left out, so that none is in silence.
type Passed struct {
	unread, further, empty tally
	foreign                int
}

// tally counts files by the name of their kind.
type tally struct {
	all   int
	first string
	kinds map[string]int
}

// Add counts a file. One that is imagefile.NoImage is a DICOM file without pixels.
func (p *Passed) Add(path string, kind imagefile.Kind) {
	t := &p.unread
	switch kind.Standing {
	case imagefile.NoImage:
		t = &p.empty
	case imagefile.Further:
		t = &p.further
	case imagefile.Foreign:
		if p.foreign++; p.foreign == 1 { // the better example
			t.first = path
		}
	}
	if t.kinds == nil {
		t.kinds = map[string]int{}
	}
	t.all, t.first = t.all+1, cmp.Or(t.first, path)
	t.kinds[kind.Name]++
}

// Foreign returns the number of files that surely are images, in formats that are not read.
func (p *Passed) Foreign() int { return p.foreign }

// String lists the kinds, the most frequent first, and gives an example.
func (t tally) String() string {
	names := slices.SortedFunc(maps.Keys(t.kinds), func(a, b string) int { return cmp.Or(t.kinds[b]-t.kinds[a], cmp.Compare(a, b)) })
	counts := lists.Map(names, func(name string) string { return fmt.Sprint(t.kinds[name], " ", name) })
	return fmt.Sprintf("(%s), such as %s", lists.First(counts, 12), t.first)
}

const convertThem = "convert them to PNG, or to TIFF if they have more than 8 bits"

// Unread describes the files in formats that are not read, with the remedy.
func (p *Passed) Unread() string {
	n := p.unread.all
	return fmt.Sprintf("%s in %s not read %v: to use such files as images, %s", text.NumberOf(n, "file"), dataset.Plural(n, "a format that is", "formats that are"), p.unread, convertThem)
}

// Notes returns a note for each reason to leave files out. remedy is for the further images.
func (p *Passed) Notes(remedy string) (notes notice.List) {
	if p.unread.all > 0 {
		notes = append(notes, notice.Notef(dataset.UnreadFormat, "left out %s", p.Unread()))
	}
	if n := p.further.all; n > 0 {
		notes = append(notes, notice.Notef("further_formats", "left out %s beside the others %v", text.NumberOf(n, "image"), p.further).Advise("%s", remedy))
	}
	if n := p.empty.all; n > 0 {
		notes = append(notes, notice.Detailf("dicom_without_pixels", "left out %s without pixels, as reports and DICOMDIR are, such as %s", text.NumberOf(n, "DICOM file"), p.empty.first))
	}
	return notes
}

// Error is for a folder or an archive without other images.
func (p *Passed) Error(path string) error { return fmt.Errorf("%s holds %s", path, p.Unread()) }

// Unopened is the note about archives beside a set.
func Unopened(names []string) notice.Notice {
	return notice.Notef("unopened_archives", "%s %s not used: archives are read only where no set lies unpacked", dataset.FirstOf(names), dataset.Plural(len(names), "is", "are"))
}
