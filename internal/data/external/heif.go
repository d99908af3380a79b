package external

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/lists"
)

// HEIC and AVIF are HEIF files (ISO/IEC 23008-12). Their box meta lists items: images, their tiles,
// thumbnails, depth maps and alpha channels. Properties give an item its size and its orientation.
// An orientation in Exif only repeats that of the properties, and readers must ignore it.

// largestMeta bounds the description of the items, in bytes. It may hold small images too.
const largestMeta = 64 << 20

// heif is the content of the box meta.
type heif struct {
	file       io.ReaderAt
	primary    int64
	images     []item
	links      []link
	linksBox   box
	all        []property
	properties map[int64][]property // by item, in the order in which they apply
}

type item struct {
	id     int64
	hidden bool
	flags  int64 // the offset of the byte that hides it
}

// A link makes an item the thumbnail (thmb), an auxiliary image (auxl) or the metadata (cdsc) of another, or
// derives it from that (dimg).
type link struct {
	kind     string
	from, to int64
}

type property struct {
	box
	content fields
}

// A patch replaces bytes of a file.
type patch struct {
	at   int64
	with string
}

func heifHeader(file *io.SectionReader) (Header, error) {
	top := boxes(file, 0, file.Size())
	meta := firstOf(top, "meta")
	cut := slices.ContainsFunc(top, func(b box) bool { return b.truncated && (b.kind == "meta" || b.kind == "mdat") })
	animated := firstOf(top, "moov").size > 0
	switch {
	case cut, meta.size == 0 && !animated:
		return Header{}, io.ErrUnexpectedEOF
	case meta.size == 0:
		return Header{}, errors.New("this is an animation without a still image: save single frames of it as PNG, for example with ffmpeg: ffmpeg -i FILE frame%04d.png")
	case meta.size > largestMeta:
		return Header{}, damage("its list of images is too long")
	}
	f := heif{file: file, properties: map[int64][]property{}}
	f.read(meta)
	h, err := f.header()
	if animated {
		h.Lost = imagefile.LostFrames
	}
	if brand := fieldsOf(file, top[0], 4); string(brand) == "avis" { // which libheif's older tools reject
		h.edits = append(h.edits, patch{top[0].at, "avif"})
	}
	return h, err
}

func firstOf(list []box, kind string) box {
	return lists.Find(list, func(b box) bool { return b.kind == kind })
}

// idBytes reads the version and the flags of a box, and returns the length of the items' numbers in it.
func idBytes(f *fields, firstLongVersion int64) (bytes int, flags int64) {
	version, flags := f.number(1), f.number(3)
	if version >= firstLongVersion {
		return 4, flags
	}
	return 2, flags
}

func (f *heif) read(meta box) {
	parts := boxes(f.file, meta.at+4, meta.at+meta.size)
	primary := fieldsOf(f.file, firstOf(parts, "pitm"), 8)
	n, _ := idBytes(&primary, 1)
	f.primary = primary.number(n)
	f.readItems(firstOf(parts, "iinf"))
	f.readLinks(firstOf(parts, "iref"))
	f.readProperties(firstOf(parts, "iprp"))
}

func (f *heif) readItems(list box) {
	head := fieldsOf(f.file, list, 4)
	count, _ := idBytes(&head, 1)
	for _, b := range boxes(f.file, list.at+4+int64(count), list.at+list.size) {
		entry := fieldsOf(f.file, b, 16)
		n, flags := idBytes(&entry, 3)
		id, _, kind := entry.number(n), entry.take(2), string(entry.take(4))
		if slices.Contains([]string{"hvc1", "av01", "grid", "iden", "iovl"}, kind) {
			f.images = append(f.images, item{id, flags&1 != 0, b.at + 3})
		}
	}
}

func (f *heif) readLinks(list box) {
	f.linksBox = list
	head := fieldsOf(f.file, list, 4)
	n, _ := idBytes(&head, 1)
	for _, b := range boxes(f.file, list.at+4, list.at+list.size) {
		entry := fieldsOf(f.file, b, b.size)
		from := entry.number(n)
		for count := entry.number(2); count > 0 && len(entry) > 0 && len(f.links) < mostBoxes; count-- {
			f.links = append(f.links, link{b.kind, from, entry.number(n)})
		}
	}
}

func (f *heif) readProperties(both box) {
	parts := boxes(f.file, both.at, both.at+both.size)
	list, assigned := firstOf(parts, "ipco"), 0
	f.all = lists.Map(boxes(f.file, list.at, list.at+list.size), func(b box) property { return property{b, fieldsOf(f.file, b, 64)} })
	for _, b := range lists.Where(parts, func(b box) bool { return b.kind == "ipma" }) {
		table := fieldsOf(f.file, b, b.size)
		n, flags := idBytes(&table, 1)
		size := 1 + int(flags&1)
		for items := table.number(4); items > 0 && len(table) > 0 && assigned < 4*mostBoxes; items-- {
			id := table.number(n)
			for range table.number(1) {
				const essential = 0x80
				if index := table.number(size) &^ (essential << (8 * (size - 1))); index > 0 && index <= int64(len(f.all)) {
					f.properties[id], assigned = append(f.properties[id], f.all[index-1]), assigned+1
				}
			}
		}
	}
}

// header describes the primary image.
func (f *heif) header() (h Header, _ error) {
	var height, width int64
	for _, p := range f.properties[f.primary] {
		if p.kind == "ispe" {
			height, width = p.extent()
		}
	}
	if height == 0 && width == 0 {
		return h, damage("its image has no size")
	}
	for _, p := range f.all { // also tiles, and an image before it is cropped
		if p.kind != "ispe" {
			continue
		}
		if err := checkSize(p.extent()); err != nil {
			return h, err
		}
	}
	for _, p := range f.properties[f.primary] {
		switch c := p.content; p.kind {
		case "clap":
			width = min(width, rounded(c.number(4), c.number(4)))
			height = min(height, rounded(c.number(4), c.number(4)))
		case "irot":
			if c.number(1)%2 == 1 {
				height, width = width, height
			}
		case "pixi":
			c.take(4)
			h.Grey, h.stored = c.number(1) == 1, int(c.number(1))
		}
	}
	if err := checkSize(height, width); err != nil {
		return h, err
	}
	h.Height, h.Width, h.bits, h.alpha, h.edits = int(height), int(width), 8, f.hasAlpha(), f.forLibheif()
	h.relinks = f.forOldLibheif()
	if f.hasMorePages() {
		h.Lost = imagefile.LostPages
	}
	return h, nil
}

// extent reads the property ispe.
func (p property) extent() (height, width int64) {
	p.content.take(4)
	width = p.content.number(4)
	return p.content.number(4), width
}

func rounded(numerator, denominator int64) int64 {
	return (numerator + denominator/2) / max(1, denominator)
}

// alphas tells the items that are alpha channels.
func (f *heif) alphas() map[int64]bool {
	alpha := map[int64]bool{}
	for id, list := range f.properties {
		alpha[id] = slices.ContainsFunc(list, func(p property) bool {
			return p.kind == "auxC" && (bytes.Contains(p.content, []byte(":auxiliary:alpha")) || bytes.Contains(p.content, []byte(":auxid:1\x00")))
		})
	}
	return alpha
}

func (f *heif) hasAlpha() bool {
	alpha := f.alphas()
	return slices.ContainsFunc(f.links, func(l link) bool { return l.kind == "auxl" && l.to == f.primary && alpha[l.from] })
}

// hasMorePages ignores the images that are a part, a thumbnail or an auxiliary image of another.
func (f *heif) hasMorePages() bool {
	serves := map[int64]bool{f.primary: true}
	for _, l := range f.links {
		switch l.kind {
		case "dimg":
			serves[l.to] = true
		case "thmb", "auxl":
			serves[l.from] = true
		}
	}
	return slices.ContainsFunc(f.images, func(m item) bool { return !m.hidden && !serves[m.id] })
}

// forLibheif returns the changes to the copy that libheif's tools get. They convert every image that is
// not hidden, and do not say which is the primary one. They also fail on colour profiles that libpng
// dislikes, such as the commonest one for sRGB, and no profile is used here.
func (f *heif) forLibheif() []patch {
	edits := f.hideOthers()
	for _, p := range f.all {
		if kind := string(p.content.take(4)); p.kind == "colr" && (kind == "prof" || kind == "rICC") {
			edits = append(edits, patch{p.at - 4, "free"})
		}
	}
	return edits
}

// hideOthers hides all images but the primary one.
func (f *heif) hideOthers() (edits []patch) {
	for _, m := range f.images {
		if m.id != f.primary {
			edits = append(edits, patch{m.flags, "\x01"})
		}
	}
	return edits
}
