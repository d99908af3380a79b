package imagefile

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"strings"

	"convoy/internal/job/coding"
)

// omePlanes numbers the planes of an OME image in its DimensionOrder.
type omePlanes struct {
	steps, sizes map[rune]int // by Z, C and T
	all          int
}

// newOMEPlanes takes the element Pixels. A plane has several of its channels if a pixel has several samples.
func newOMEPlanes(pixels xmlTag, samples int) (p omePlanes, ok bool) {
	p = omePlanes{map[rune]int{}, map[rune]int{}, 1}
	order := strings.TrimPrefix(string(pixels.attribute("DimensionOrder")), "XY")
	if !isOrder(order) {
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

// omeDescription reads the image of OME-XML that has the first page. Its elements TiffData assign runs of planes to
// directories, which may be those of other files: https://ome-model.readthedocs.io/en/stable/ome-tiff/specification.html
func omeDescription(text []byte, samples, directories int) description {
	type run struct{ directory, plane, length int }
	var runs []run
	var planes omePlanes
	var own []byte // this file's UUID
	nothing := undescribed
	startsFile := func(r run) bool { return r.directory == 0 && r.length > 0 }
scan:
	for tag := range xmlTags(text) {
		switch name := string(tag.name); {
		case name == "OME":
			own, nothing = tag.attribute("UUID"), unclear // as with BinaryOnly, whose XML is in another file
		case name == "Pixels" && planes.all > 0 && (runs == nil || slices.ContainsFunc(runs, startsFile)), len(runs) > maxPages:
			break scan
		case name == "Pixels":
			var ok bool
			if planes, ok = newOMEPlanes(tag, samples); !ok {
				return unclear
			}
			runs = nil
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
		return nothing
	} else if runs == nil {
		runs = []run{{length: directories}}
	}
	first := slices.IndexFunc(runs, startsFile)
	if first < 0 {
		return unclear
	}
	step, channels := planes.steps['C'], planes.sizes['C']
	lowest := runs[first].plane - runs[first].plane/step%channels*step // the plane of channel 0
	byChannel, budget := map[int]int{}, maxPages
	for _, r := range runs {
		for c := max(0, (r.plane-lowest+step-1)/step); c < channels && lowest+c*step < r.plane+r.length && budget > 0; c, budget = c+1, budget-1 {
			byChannel[c] = r.directory + lowest + c*step - r.plane
		}
	}
	var indices []int
	for _, c := range slices.Sorted(maps.Keys(byChannel)) {
		indices = append(indices, byChannel[c])
	}
	return withChannels(indices, coding.Slices)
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
