package imagefile

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The description in a TIFF file's first directory says what its pages are. ImageJ writes lines such as
// channels=3, OME-TIFF has XML, and Python's tifffile has JSON with the shape and the axes of an array.
// A description that is damaged or does not fit the pages counts as missing.

// maxDescription is the number of bytes that are read of it. OME's first image comes before the annotations.
const maxDescription = 16 << 20

// A description says which pages are channels.
type description struct {
	pages   int   // that it promises
	indices []int // of the pages with the channels of the first image
}

// channels returns nothing if some of them are missing.
func (d description) channels(pages []page) (found []page) {
	for _, i := range d.indices {
		if i >= len(pages) || d.pages > len(pages) {
			return nil
		}
		found = append(found, pages[i])
	}
	return found
}

// describe reads the description of a file with this many directories.
func (t *tiffFile) describe(directories int) description {
	text, _, _ := t.first(tagDescription, maxDescription) // a damaged tag counts as missing
	switch {
	case has(text, 0, "ImageJ=", "SCIFIO="):
		return imageJDescription(text)
	case has(text, 0, `{"shape": [`):
		return arrayDescription(text, t.samples)
	case directories > 1 && bytes.Contains(text, []byte("OME")):
		return omeDescription(text, t.samples, directories)
	}
	return description{}
}

// count reads a number from 0 to maxPages. It returns otherwise for any other text.
func count(text []byte, otherwise int) int {
	if n, err := strconv.Atoi(string(bytes.TrimSpace(text[:min(len(text), 16)]))); err == nil && n >= 0 && n <= maxPages {
		return n
	}
	return otherwise
}

// between returns the text after the first start, up to the next end. It is empty without start.
func between(text []byte, start, end string) []byte {
	_, text, _ = bytes.Cut(text, []byte(start))
	text, _, _ = bytes.Cut(text, []byte(end))
	return text
}

// every returns n indices from 0, a step apart.
func every(step, n int) []int {
	indices := make([]int, n)
	for i := range indices {
		indices[i] = i * step
	}
	return indices
}

// imageJDescription relies on ImageJ's one order: channels change fastest, then slices, then time points.
func imageJDescription(text []byte) description {
	text = bytes.TrimRight(text, "\x00")
	return description{count(between(text, "\nimages=", "\n"), 1), every(1, count(between(text, "\nchannels=", "\n"), 1))}
}

// arrayDescription reads {"shape": [5, 3, 64, 64], "axes": "ZCYX"}. The last axes are those of a page.
func arrayDescription(text []byte, samples int) description {
	const mostAxes = 16
	shape, axes := bytes.SplitN(between(text, "[", "]"), []byte(","), mostAxes), between(text, `"axes": "`, `"`)
	ofPage, d := 2, description{pages: 1}
	if samples > 1 || count(shape[len(shape)-1], 0) == 1 {
		ofPage++
	}
	for i := len(shape) - ofPage - 1; i >= 0; i-- {
		n := count(shape[i], 0)
		if len(axes) == len(shape) && axes[i] == 'C' {
			d.indices = every(d.pages, n)
		}
		if d.pages *= n; d.pages > maxPages {
			return description{}
		}
	}
	return d
}

// omePlanes numbers the planes of an OME image in its DimensionOrder.
type omePlanes struct {
	steps, sizes map[rune]int // by Z, C and T
	all          int
}

// newOMEPlanes takes the element Pixels. A plane has several of its channels if a pixel has several samples.
func newOMEPlanes(pixels xmlTag, samples int) (p omePlanes, ok bool) {
	p = omePlanes{map[rune]int{}, map[rune]int{}, 1}
	order := strings.TrimPrefix(string(pixels.attribute("DimensionOrder")), "XY")
	if !slices.Contains([]string{"ZCT", "ZTC", "CZT", "CTZ", "TZC", "TCZ"}, order) {
		return p, false
	}
	for _, axis := range order {
		size := count(pixels.attribute("Size"+string(axis)), 0)
		if axis == 'C' {
			size /= samples
		}
		p.steps[axis], p.sizes[axis] = p.all, size
		p.all *= size
	}
	return p, p.all > 0
}

// omeDescription reads the first image of OME-XML. Its elements TiffData assign runs of planes to directories,
// which may be those of other files: https://ome-model.readthedocs.io/en/stable/ome-tiff/specification.html
func omeDescription(text []byte, samples, directories int) (d description) {
	type run struct{ directory, plane, length int }
	var runs []run
	var planes omePlanes
	var own []byte // this file's UUID
scan:
	for tag := range xmlTags(text) {
		switch name := string(tag.name); {
		case name == "OME":
			own = tag.attribute("UUID")
		case name == "Pixels" && planes.all > 0, len(runs) > maxPages:
			break scan
		case name == "Pixels":
			var ok bool
			if planes, ok = newOMEPlanes(tag, samples); !ok {
				return d
			}
		case name == "TiffData" && planes.all > 0:
			r := run{directory: count(tag.attribute("IFD"), 0), length: 1}
			if tag.attribute("IFD") == nil {
				r.length = directories
			}
			r.length = count(tag.attribute("PlaneCount"), count(tag.attribute("NumPlanes"), r.length))
			for axis, step := range planes.steps {
				r.plane += step * count(tag.attribute("First"+string(axis)), 0)
			}
			runs = append(runs, r)
		case name == "UUID" && len(runs) > 0 && own != nil && !bytes.Equal(bytes.TrimSpace(tag.text), own):
			runs[len(runs)-1].length = 0
		}
	}
	if planes.all == 0 {
		return d
	} else if runs == nil {
		runs = []run{{length: directories}}
	}
	first := slices.IndexFunc(runs, func(r run) bool { return r.directory == 0 && r.length > 0 })
	if first < 0 {
		return d
	}
	step, channels := planes.steps['C'], planes.sizes['C']
	lowest := runs[first].plane - runs[first].plane/step%channels*step // the plane of channel 0
	byChannel, budget := map[int]int{}, maxPages
	for _, r := range runs {
		for c := max(0, (r.plane-lowest+step-1)/step); c < channels && lowest+c*step < r.plane+r.length && budget > 0; c, budget = c+1, budget-1 {
			byChannel[c] = r.directory + lowest + c*step - r.plane
		}
	}
	for _, c := range slices.Sorted(maps.Keys(byChannel)) {
		d.indices = append(d.indices, byChannel[c])
	}
	return d
}

// An xmlTag starts an element. Package encoding/xml is many times slower, and would add to every program that
// reads images.
type xmlTag struct {
	name       []byte // without its namespace
	attributes []byte
	text       []byte // up to the next tag
}

// xmlTags yields the start tags outside of comments, and stops after more than the pages of a file can need.
func xmlTags(text []byte) iter.Seq[xmlTag] {
	return func(yield func(xmlTag) bool) {
		_, text, _ = bytes.Cut(text, []byte("<"))
		for n := 0; n < 8*maxPages && len(text) > 0; n++ {
			if has(text, 0, "!--") {
				_, text, _ = bytes.Cut(text, []byte("-->"))
				_, text, _ = bytes.Cut(text, []byte("<"))
				continue
			}
			var all []byte
			all, text, _ = bytes.Cut(text, []byte("<"))
			name, end := bytes.IndexAny(all, " \t\r\n/>"), bytes.LastIndexByte(all, '>')
			if name > 0 && end >= name && !yield(xmlTag{all[bytes.IndexByte(all[:name], ':')+1 : name], all[name:end], all[end+1:]}) {
				return
			}
		}
	}
}

// attribute returns a value as it is written, or nil.
func (t xmlTag) attribute(name string) []byte {
	for rest := t.attributes; ; {
		key, after, _ := bytes.Cut(rest, []byte("="))
		if after = bytes.TrimSpace(after); len(after) == 0 {
			return nil
		}
		value, others, _ := bytes.Cut(after[1:], after[:1])
		if string(bytes.TrimSpace(key)) == name {
			return value
		}
		rest = others
	}
}
