package external

import (
	"encoding/binary"
	"slices"
)

// Since iOS 18, a photo has a second version in HDR: an item tmap, which is derived from the primary image and a
// gain map. Thumbnails, auxiliary images and metadata link to both versions. Before 1.18, libheif rejects a file in
// which such an item has several targets, or one that it does not know as an image. ImageMagick uses libheif too.

// attaches reports whether l makes an item a thumbnail, an auxiliary image or metadata.
func (l link) attaches() bool { return l.kind == "thmb" || l.kind == "auxl" || l.kind == "cdsc" }

// forOldLibheif returns the changes that let these versions read a file, or none if they accept its links.
// The copy keeps only the links that the pixels of an image need.
func (f *heif) forOldLibheif() []patch {
	images, attached, rejected := map[int64]bool{f.primary: true}, map[link]bool{}, false
	for _, m := range f.images {
		images[m.id] = true
	}
	for _, l := range f.links {
		if source := (link{kind: l.kind, from: l.from}); l.attaches() {
			rejected = rejected || attached[source] || !images[l.to]
			attached[source] = true
		}
	}
	if !rejected || len(f.links) == mostBoxes { // then some may be missing
		return nil
	}
	alpha := f.alphas()
	ofPrimary := map[int64]bool{}
	for _, l := range f.links {
		ofPrimary[l.from] = ofPrimary[l.from] || l.kind == "auxl" && l.to == f.primary
	}
	needed := slices.DeleteFunc(slices.Clone(f.links), func(l link) bool {
		if !l.attaches() {
			return !images[l.from]
		}
		isAlpha := l.kind == "auxl" && alpha[l.from] && images[l.to]
		return !isAlpha || ofPrimary[l.from] && l.to != f.primary
	})
	rewritten, fits := f.linksPatch(needed)
	if !fits {
		return nil
	}
	return append(f.hideOthers(), rewritten)
}

// linksPatch replaces the box iref by one with these links. A box free fills the rest, so that no offset changes.
func (f *heif) linksPatch(links []link) (_ patch, fits bool) {
	const head = 8 // bytes before a box's content
	old := f.linksBox
	start := fieldsOf(f.file, box{at: old.at - head, size: head + 4}, head+4)
	if len(start) < head+4 || string(start[4:head]) != "iref" { // it has a size of 64 bits
		return patch{}, false
	}
	version := start[head:]
	n, _ := idBytes(&version, 1)
	appendID := func(b []byte, id int64) []byte {
		return append(b, binary.BigEndian.AppendUint32(nil, uint32(id))[4-n:]...)
	}
	b := []byte(start)
	for len(links) > 0 {
		first, count := links[0], 1
		for count < len(links) && links[count].kind == first.kind && links[count].from == first.from {
			count++
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(head+n+2+count*n)), first.kind...)
		b = binary.BigEndian.AppendUint16(appendID(b, first.from), uint16(count))
		for _, l := range links[:count] {
			b = appendID(b, l.to)
		}
		links = links[count:]
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	spare := head + old.size - int64(len(b))
	return patch{old.at - head, string(binary.BigEndian.AppendUint32(b, uint32(spare))) + "free"}, spare >= head
}
