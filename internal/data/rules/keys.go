package rules

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// A key is a part of an image's path that a cell repeats: a folder, or some words of a folder's or the file's
// name. Keys are compared word by word, so 17 is in P017_left.png, but not in P117_left.png. All images have
// their key at the same place, so patient 2 does not get the second image of every patient.

// maxWords is the number of words of a key that is compared.
const maxWords = 64

// wordsOf returns the runs of letters and those of digits in a text, without leading zeros. A run with many of
// both, such as a hash, is one word.
func wordsOf(text string) (words []string) {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) }
	for token := range strings.FieldsFuncSeq(text, separates) {
		before := len(words)
		for rest := token; rest != ""; {
			number := '0' <= rest[0] && rest[0] <= '9'
			end := strings.IndexFunc(rest, func(r rune) bool { return number != ('0' <= r && r <= '9') })
			if end < 0 {
				end = len(rest)
			}
			words, rest = append(words, cmp.Or(strings.TrimLeft(rest[:end], "0"), "0")), rest[end:]
		}
		if len(words) > before+3 {
			words = append(words[:before], token)
		}
	}
	return words
}

// keyOf returns the key that a cell names. The cell may begin with folders of another machine.
func (x *imageIndex) keyOf(cell string) string {
	parts := strings.Split(withoutEnding(strings.ToLower(tidy(labels.Fold(cell)))), "/")
	for len(parts) > 1 && !x.folders[parts[0]] {
		parts = parts[1:]
	}
	return strings.Join(wordsOf(strings.Join(parts, "/")), " ")
}

// spelled is an image's path as words, without its ending.
type spelled struct {
	text   string // has a space behind each word
	starts []int  // of the words in text, and its end
	parts  []int  // the first word of each folder and of the name, and the number of words
}

func (m indexed) spell() (p spelled) {
	var text strings.Builder
	for part := range strings.SplitSeq(withoutEnding(m.key), "/") {
		p.parts = append(p.parts, len(p.starts))
		for _, word := range wordsOf(part) {
			p.starts = append(p.starts, text.Len())
			text.WriteString(word + " ")
		}
	}
	p.text, p.parts, p.starts = text.String(), append(p.parts, len(p.starts)), append(p.starts, text.Len())
	return p
}

func (p spelled) words(first, end int) string { return p.text[p.starts[first] : p.starts[end]-1] }

// name returns the words of the file's name.
func (p spelled) name() string { return p.text[p.starts[p.parts[len(p.parts)-2]]:] }

// place says where in their paths the images have their keys.
type place struct {
	part int // from 0 for the outermost folder, or from -1 for the name outwards; or one of the constants
	word int // of that part, from 0
}

// These are values of place.part.
const (
	endOfName = 1 << 20
	anyFolder = 1 << 21
)

// places lists the places in paths with up to depth parts, the likeliest first.
func places(depth int) (all []place) {
	const firstWords = 6
	for word := range firstWords {
		for part := range depth {
			all = append(all, place{-1 - part, word}, place{part, word})
		}
		if word == 0 {
			all = append(all, place{part: endOfName})
		}
	}
	return append(all, place{part: anyFolder})
}

// keys are those of a column.
type keys struct {
	known   map[string]bool
	longest int // in words
}

func (x *imageIndex) keysOf(cells []string) keys {
	k := keys{known: make(map[string]bool, len(cells))}
	for _, cell := range cells {
		if key := x.keyOf(cell); key != "" && !sheet.IsNull(cell) {
			k.known[key], k.longest = true, max(k.longest, min(1+strings.Count(key, " "), maxWords))
		}
	}
	return k
}

// at returns the longest key at a place of a path, or "".
func (k keys) at(p spelled, at place) string {
	if first, end := k.find(p, at); end > first {
		return p.words(first, end)
	}
	return ""
}

// find returns the words of that key, or an empty range.
func (k keys) find(p spelled, at place) (first, end int) {
	name, all := len(p.parts)-2, len(p.starts)-1
	switch part := at.part; {
	case part == endOfName:
		for first := max(p.parts[name], all-k.longest); first < all; first++ {
			if k.known[p.words(first, all)] {
				return first, all
			}
		}
	case part == anyFolder:
		for part := range name {
			if first, end := k.find(p, place{part: part}); end > first {
				return first, end
			}
		}
	case -name-1 <= part && part <= name:
		part = (part + name + 1) % (name + 1)
		first := p.parts[part] + at.word
		for end := min(first+k.longest, all); first < p.parts[part+1] && end > first; end-- {
			if k.known[p.words(first, end)] {
				return first, end
			}
		}
	}
	return 0, 0
}

// keyed describes how a column's keys occur in a sample of the images.
type keyed struct {
	column *sheet.Column
	keys
	place
	found, images int    // different keys, and images with one
	example, key  string // the first such image, and its key
	folders       bool   // that key is in a folder's name
}

// sampledImages is the number of images that show where the keys are.
const sampledImages = 500

// sample returns some images that are not left out.
func (x *imageIndex) sample() []indexed {
	var some []indexed
	for i := 0; i < len(x.images); i += 1 + len(x.images)/sampledImages {
		if !x.omitted[x.images[i].path] {
			some = append(some, x.images[i])
		}
	}
	return some
}

// locateKeys finds the place at which a sample has the most of a column's keys. A file's whole name counts
// only as a part of a compound key, since imageIndex.find is for that.
func (x *imageIndex) locateKeys(c *sheet.Column, sample []indexed, part bool) (best keyed) {
	k, paths := x.keysOf(c.Values), lists.Map(sample, indexed.spell)
	named := x.keysOf(lists.Where(c.Values, func(cell string) bool { return !part && x.has(cell) }))
	best = keyed{column: c, keys: k}
	for _, at := range places(x.depth) {
		here, seen := keyed{column: c, keys: k, place: at}, map[string]bool{}
		for i, p := range paths {
			key := k.at(p, at)
			if key == "" || !at.inFolder(p) && key+" " == p.name() && named.known[key] {
				continue
			}
			seen[key], here.images = true, here.images+1
			if here.example == "" {
				here.example, here.key, here.folders = sample[i].path, key, at.inFolder(p)
			}
		}
		here.found = len(seen)
		if here.found > best.found || here.found == best.found && here.images > best.images && at.part != anyFolder {
			best = here
		}
	}
	return best
}

// inFolder reports whether a key at this place of a path begins in one of its folders.
func (at place) inFolder(p spelled) bool {
	return !slices.Contains([]int{-1, len(p.parts) - 2, endOfName}, at.part)
}
