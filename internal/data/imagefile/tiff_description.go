package imagefile

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/job/coding"
)

// The descriptions in a TIFF file's first directory say what its pages are. ImageJ writes lines such as
// channels=3, OME-TIFF has XML, and Python's tifffile has JSON with the shape and the axes of an array.
// Micro-Manager writes the first two, and an index of its pages. A description that is damaged or does not
// fit the pages names no channels.

// maxDescription is the number of bytes that are read of it. OME's first image comes before the annotations.
const maxDescription = 16 << 20

// A description says which pages are channels.
type description struct {
	kind       coding.Pages
	pages      int   // that it promises
	indices    []int // of the pages with the channels of the first image, if it has several
	namesImage bool  // the file's author has said that a page is Y × X
}

var (
	undescribed = description{kind: coding.Unnamed}
	unclear     = description{kind: coding.Unclear}
)

// withChannels returns the description of an image whose channels are in these pages. With only one, all pages
// are of another kind.
func withChannels(indices []int, otherwise coding.Pages) description {
	if len(indices) < 2 {
		return description{kind: otherwise}
	}
	return description{kind: coding.Channels, indices: indices}
}

func (d description) fits(pages []page) bool {
	return d.pages <= len(pages) && !slices.ContainsFunc(d.indices, func(i int) bool { return i >= len(pages) })
}

// channels takes pages that d fits.
func (d description) channels(pages []page) (found []page) {
	for _, i := range d.indices {
		found = append(found, pages[i])
	}
	return found
}

var descriptionTags = []int{tagDescription, secondDescription}

// describe takes a file's directories. It returns the first description that says what the pages are and
// fits them, and the pages. These are more than the directories if it has found contiguous ones.
func (t *tiffFile) describe(directories []page) (description, []page) {
	if d := withChannels(t.indexedChannels(directories), coding.Unnamed); d.kind == coding.Channels {
		return d, directories
	}
	found, pages, decided := undescribed, directories, false
	for _, tag := range descriptionTags {
		d := t.descriptionIn(tag, len(directories))
		own := t.contiguous(directories, d.pages)
		if !d.fits(own) {
			d = unclear
		}
		switch tells := d.indices != nil || d.kind == coding.Slices; {
		case decided:
			if tells && !slices.Equal(d.indices, found.indices) {
				found.kind = coding.Unclear
			}
		case tells:
			found, pages, decided = d, own, true
		case found.kind == coding.Unnamed && (d.kind == coding.Unclear || d.pages > found.pages):
			found, pages = d, own
		}
	}
	return found, pages
}

func (t *tiffFile) descriptionIn(tag, directories int) description {
	text, _, err := t.first(tag, maxDescription)
	switch {
	case err != nil:
		return unclear
	case has(text, 0, "ImageJ=", "SCIFIO="):
		return imageJDescription(text, t.samples)
	case has(text, 0, "{"):
		return parseArray(text).description(t.samples)
	case directories > 1 && bytes.Contains(text, []byte("OME")):
		return omeDescription(text, t.samples, directories)
	}
	return undescribed
}

// indexedChannels reads Micro-Manager's index, which is right in whichever order the pages were acquired. It
// returns the first page of each channel at the first page's position, or nil:
// https://micro-manager.org/Micro-Manager_File_Formats
func (t *tiffFile) indexedChannels(pages []page) (indices []int) {
	const headerMark, indexMark, entryBytes = 54773648, 3453623, 20
	word := func(b []byte, i int) int64 { return int64(t.order.Uint32(b[4*i:])) }
	header, err := t.at(8, 8)
	if err != nil || word(header, 0) != headerMark {
		return nil
	}
	head, err := t.at(word(header, 1), 8)
	if err != nil || word(head, 0) != indexMark {
		return nil
	}
	index, err := t.at(word(header, 1)+8, entryBytes*int(min(word(head, 1), maxPages)))
	if err != nil {
		return nil
	}
	entries := map[int64][]byte{} // by directory: the channel, slice, time point, position and directory
	for entry := range slices.Chunk(index, entryBytes) {
		entries[word(entry, 4)] = entry
	}
	first, byChannel := entries[t.start], map[int64]int{}
	for i, p := range slices.Backward(pages) {
		if entry := entries[p.directory]; first != nil && entry != nil && word(entry, 3) == word(first, 3) {
			byChannel[word(entry, 0)] = i
		}
	}
	for channel := range int64(len(byChannel)) {
		i, found := byChannel[channel]
		if !found {
			return nil
		}
		indices = append(indices, i)
	}
	return indices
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

// imageJDescription reads the sizes of a hyperstack. Its order names the axes from the one that changes
// fastest. ImageJ itself writes only czt.
func imageJDescription(text []byte, samples int) description {
	text = bytes.TrimRight(text, "\x00")
	value := func(key string) []byte { return between(text, "\n"+key+"=", "\n") }
	size := func(key string) int { // 0 if it is damaged
		if v := value(key); len(v) > 0 {
			return count(v, 0)
		}
		return 1
	}
	images, sizes := size("images"), map[rune]int{'c': size("channels"), 'z': size("slices"), 't': size("frames")}
	planes := sizes['z'] * sizes['t']
	if samples == sizes['c'] && images == planes { // Bio-Formats counts the samples of a page
		sizes['c'] = 1
	}
	order := bytes.TrimSpace(value("order"))
	axes := strings.ToLower(string(order[:min(len(order), 8)]))
	known := isOrder(strings.ToUpper(axes))
	step := 1
	if known {
		for _, axis := range axes[:strings.IndexByte(axes, 'c')] {
			step *= max(1, sizes[axis])
		}
	}
	d := withChannels(every(step, sizes['c']), coding.Slices)
	d.pages = max(1, images)
	switch all := sizes['c'] * planes; {
	case all == 1 && images > 0:
		d.kind = coding.Unnamed
	case all == 0, len(value("images")) > 0 && images != all, !known && axes != "" && axes != "default":
		d.kind = coding.Unclear
	}
	return d
}

// isOrder reports whether axes are Z, C and T in some order.
func isOrder(axes string) bool {
	return slices.Contains([]string{"ZCT", "ZTC", "CZT", "CTZ", "TZC", "TCZ"}, axes)
}

// An array is what tifffile has saved. It is empty for other files.
type array struct {
	shape []int  // a size is 0 if it is damaged or too large
	axes  string // a capital letter for each size, or ""
}

// array returns the array in a file's descriptions. It reads little of other descriptions.
func (t *tiffFile) array() array {
	for _, tag := range descriptionTags {
		if start, _, _ := t.first(tag, 1); has(start, 0, "{") {
			text, _, _ := t.first(tag, maxDescription) // a damaged tag counts as missing
			if a := parseArray(text); a.shape != nil {
				return a
			}
		}
	}
	return array{}
}

// parseArray reads {"shape": [5, 3, 64, 64], "axes": "ZCYX"}.
func parseArray(text []byte) (a array) {
	const mostAxes = 16
	shape, axes := between(text, `"shape": [`, "]"), between(text, `"axes": "`, `"`)
	if len(shape) == 0 {
		return a
	}
	for _, size := range bytes.SplitN(shape, []byte(","), mostAxes) {
		a.shape = append(a.shape, count(size, 0))
	}
	if len(axes) == len(a.shape) && !bytes.ContainsFunc(axes, func(r rune) bool { return r > 'z' }) {
		a.axes = strings.ToUpper(string(axes))
	}
	return a
}

// squeezed returns the named axes, without those of size 1 beside the image's.
func (a array) squeezed() (b array) {
	for i, axis := range a.axes {
		if a.shape[i] != 1 || axis == 'X' || axis == 'Y' {
			b.shape, b.axes = append(b.shape, a.shape[i]), b.axes+string(axis)
		}
	}
	return b
}

// description takes the last axes for those of a page.
func (a array) description(samples int) description {
	if a.shape == nil {
		return undescribed
	}
	outer := len(a.shape) - 2
	if samples > 1 || a.shape[len(a.shape)-1] == 1 {
		outer--
	}
	pages, kind := 1, coding.Unnamed
	var indices []int
	for i := outer - 1; i >= 0; i-- {
		switch n := a.shape[i]; {
		case a.axes == "" || n == 1:
		case a.axes[i] == 'C', a.axes[i] == 'S' && !strings.Contains(a.axes, "C"):
			indices = every(pages, n)
		case a.axes[i] == 'Z', a.axes[i] == 'T':
			kind = coding.Slices
		}
		if pages *= a.shape[i]; pages < 1 || pages > maxPages {
			return unclear
		}
	}
	d := withChannels(indices, kind)
	d.pages, d.namesImage = pages, a.axes != ""
	return d
}
