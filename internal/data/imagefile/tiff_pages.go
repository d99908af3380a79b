package imagefile

import (
	"io"
	"slices"

	"convoy/internal/job/coding"
	"convoy/internal/lists"
	"convoy/job"
)

// Microscopes store each channel as a page of a TIFF file. Without chosen bands only the first page is
// read. Chosen bands count through the samples of the pages that tiffFile.stack finds.

// maxPages bounds the directories that are visited in a file.
const maxPages = 1 << 16

// A page is a place of pixels.
type page struct {
	directory int64 // its offset
	shift     int64 // bytes to add to the offsets of its blocks, if it shares the directory of the first page
	alike     bool  // it has the first page's size and type of samples
	preview   bool  // a mask, a thumbnail or a level of a pyramid, which not all programs mark
}

// A stack says which pages are the bands of a file.
type stack struct {
	bands []page // at least one
	kind  coding.Pages
	more  bool // the file has further images, such as other slices or time points
}

// stack takes the channels that a file's description names, at the slice and time point of the first page.
// If it names none, all pages like the first can be chosen as bands, provided that they are grey.
func (t *tiffFile) stack() stack {
	if t.rows != nil {
		return stack{bands: []page{{directory: t.start}}, more: t.rows.more || len(t.rows.first.pages()) > t.height}
	}
	about, pages := t.describe(t.pages())
	s := stack{bands: pages[:1]}
	switch channels := about.channels(pages); {
	case len(channels) > 1 && t.colours != asCMYK && !slices.ContainsFunc(channels, page.unlike):
		s.bands = channels
	case t.samples == 1 && t.colours != asPalette:
		s.bands = slices.DeleteFunc(slices.Clone(pages), page.unlike)
		if about.kind == coding.Channels {
			about.kind = coding.Unclear
		}
	}
	if len(s.bands) > 1 {
		s.kind = about.kind
		if !about.namesImage {
			s.kind = t.byShape(len(s.bands), about.kind)
		}
	}
	s.more = t.isVolume() || len(lists.Where(pages, func(p page) bool { return !p.preview })) > len(s.bands)
	return s
}

// DeclaredChannels returns the number of grey pages that a TIFF file calls channels, if it has no other images. It returns 0
// for all other files, and reads no pixels.
func DeclaredChannels(r io.ReaderAt, size int64) int {
	t, err := parseTIFF(file{r, size})
	if err != nil || t.samples > 1 {
		return 0
	}
	if s := t.stack(); len(s.bands) > 1 && s.kind == coding.Channels && !s.more {
		return len(s.bands)
	}
	return 0
}

func (p page) unlike() bool { return !p.alike }

func (t *tiffFile) isVolume() bool {
	depth, err := t.value(tagDepth, 1)
	return err == nil && depth > 1
}

// pages lists the directories. Damage ends the list. So do directories that overlap, which would let a
// small file ask for much work.
func (t *tiffFile) pages() []page {
	pages, seen := []page{{directory: t.start, alike: true}}, map[int64]bool{0: true, t.start: true}
	for d, room := t.directory, t.size; len(pages) < maxPages && room > 0 && !seen[d.next]; room -= d.bytes {
		seen[d.next] = true
		if d.read(d.next) != nil {
			break
		}
		pages = append(pages, t.compare(d))
	}
	return pages
}

// compare describes a further directory.
func (t *tiffFile) compare(d directory) page {
	const reducedOrMask = 1 | 4
	value := func(tag int, otherwise uint32) int { v, _ := d.value(tag, otherwise); return v } // a damaged tag counts as missing
	width, height := value(tagWidth, 0), value(tagHeight, 0)
	skew := width*t.height - height*t.width // rounding changes each side by less than a pixel
	scaled := 3*width <= 2*t.width && max(skew, -skew) <= t.width+t.height
	p := page{directory: d.start, preview: scaled || value(tagReduced, 0)&reducedOrMask != 0}
	own := [...]int{width, height, value(tagSamples, 1), value(tagBits, 1), value(tagSampleFormat, unsignedSamples)}
	p.alike = !p.preview && own == [...]int{t.width, t.height, t.samples, t.bits, t.numbers}
	return p
}

// contiguous returns the n pages of a file with one directory, whose uncompressed images follow each other.
// It returns the listed pages for other files, and if the images are not there: programs that extract a page
// keep its description.
func (t *tiffFile) contiguous(pages []page, n int) []page {
	if len(pages) > 1 || t.compression != plain {
		return pages
	}
	first, err := t.value(tagStripOffsets, 0)
	size := int64(t.height) * int64(t.width) * int64(t.pixelBytes())
	end := int64(first) + int64(min(n, maxPages))*size
	if err != nil || first == 0 || t.bits%8 != 0 || end > t.size || t.start >= int64(first) && t.start < end {
		return pages
	}
	for i := 1; i < min(n, maxPages); i++ {
		pages = append(pages, page{directory: t.start, shift: int64(i) * size, alike: true})
	}
	return pages
}

func tiffSamples(content []byte, chosen job.Bands) (*Samples, error) {
	t, err := parseTIFF(fileOf(content))
	if err != nil {
		return nil, err
	}
	if chosen != (job.Bands{}) {
		if s := t.stack(); len(s.bands) > 1 {
			return t.readPages(s, chosen)
		}
	}
	if t.colours == asPalette || t.colours == asCMYK {
		return decodedSamples(decodeTIFF, content, chosen)
	}
	return t.readSamples(chosen)
}

// readPages reads the chosen bands of several pages. A palette only tints a channel, so it is not applied.
func (t *tiffFile) readPages(among stack, chosen job.Bands) (all *Samples, _ error) {
	pages := among.bands
	from, err := ChooseBands(chosen, t.samples*len(pages))
	if err != nil {
		return nil, err
	}
	for _, band := range from {
		p, other := pages[band/t.samples], tiffFile{directory: t.directory}
		if err := other.read(p.directory); err != nil {
			return nil, err
		} else if err := other.parse(); err != nil {
			return nil, err
		}
		other.shift = p.shift
		s, err := other.readSamples(job.Bands{1 + band%t.samples})
		if err != nil {
			return nil, err
		} else if all == nil {
			all = s
			if s.bytes != nil {
				all.bytes = slices.Grow(s.bytes, (channelsFor(len(from))-1)*len(s.bytes))
			}
		} else {
			all.Bands, all.bytes = append(all.Bands, s.Bands...), append(all.bytes, s.bytes...)
		}
	}
	all.Coding.Bands, all.Coding.Pages = uint32(t.samples*len(pages)), among.kind
	return all, nil
}
