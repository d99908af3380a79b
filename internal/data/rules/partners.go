package rules

import (
	"context"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// A reading that takes all images of a folder may take masks, thumbnails and figures with them. A
// partner shows itself by repeating the name of another image. So does an altered copy, which is an example.

// kind is some images that may not be examples.
type kind struct {
	patterns map[string]bool // for --exclude
	part     string          // of the path, that sets them apart
	first    string
	count    int
	classes  map[int]bool
}

type kinds map[string]*kind

func (all kinds) add(key, pattern string, f decode.File) {
	if all[key] == nil {
		all[key] = &kind{patterns: map[string]bool{}, part: key, first: f.Path, classes: map[int]bool{}}
	}
	k := all[key]
	k.patterns[pattern], k.classes[f.Label], k.count = true, true, k.count+1
}

// where returns the kinds of which something is true, those with the name of a mask first.
func (all kinds) where(is func(key string, k *kind) bool) []*kind {
	keys := lists.Where(slices.Sorted(maps.Keys(all)), func(key string) bool { return is(key, all[key]) })
	masks := lists.Where(keys, isCompanion)
	return lists.Map(append(masks, besides(keys, masks...)...), func(key string) *kind { return all[key] })
}

func excluding(some ...*kind) reading.Reading {
	all := map[string]bool{}
	for _, k := range some {
		maps.Copy(all, k.patterns)
	}
	return tree.Excluding(strings.Join(slices.Sorted(maps.Keys(all)), ","))
}

// suspectKinds returns nil if there are none. If they are versions of the same images, one may be kept.
func suspectKinds(what string, some []*kind, versions bool) *reading.Ambiguity {
	if len(some) == 0 {
		return nil
	}
	d := &reading.Ambiguity{Question: few(lists.Map(some, func(k *kind) string { return text.NumberOf(k.count, "file") + " such as " + k.first })) + " may be " + what}
	if !versions {
		d.Choices = []reading.Choice{{Meaning: "they are not examples", Add: excluding(some...)}}
	}
	for _, k := range some[:min(len(some), mostChoices)] {
		c := reading.Choice{Meaning: "only files such as " + k.first + " are not examples", Add: excluding(k)}
		if versions {
			c = reading.Choice{Meaning: "only files such as " + k.first + " are examples", Add: excluding(besides(some, k)...)}
		}
		d.Choices = append(d.Choices, c)
	}
	d.Choices = append(d.Choices, assume(reading.Choice{Meaning: "every image is an example", Add: tree.Excluding(job.TableNone)}))
	return d
}

// areViews reports whether versions of images have one ending, and none is called a mask or the like.
func areViews(versions []*kind) bool {
	return !slices.ContainsFunc(versions, func(k *kind) bool {
		return filepath.Ext(k.first) != filepath.Ext(versions[0].first) || slices.ContainsFunc(dataset.WordsOf(k.first), isCompanion)
	})
}

// areCounted reports whether versions of images differ only in a running number, as slices, frames and tiles do. Channels
// are numbered too, but every image has all of them, and instruments abbreviate their name, as in _w1 and _ch1.
func areCounted(versions []*kind) bool {
	const longestAbbreviation = 2
	parts := lists.Map(versions, func(k *kind) string { return k.part })
	if len(seriesOf(parts)) > 1 || !areViews(versions) {
		return false
	}
	word := strings.Join(dataset.WordsOf(parts[0]), "")
	uneven := slices.ContainsFunc(versions, func(k *kind) bool { return k.count != versions[0].count })
	return !strings.HasPrefix("channel", word) && (len(word) > longestAbbreviation || uneven)
}

// turnWords mark a copy that was rotated or mirrored.
var turnWords = words(setOf(strings.Fields("turned rotated rotation rot flipped flip hflip vflip mirrored")))

// areTurnedCopies reports whether the names of all versions of images, but for the originals, say that they were turned.
// Those are examples like their originals, and stay in one split with them.
func areTurnedCopies(versions []*kind) bool {
	turned := lists.Where(versions, func(k *kind) bool {
		return slices.ContainsFunc(dataset.WordsOf(filepath.Base(k.first)), func(word string) bool { return turnWords[word] })
	})
	return turned != nil && len(turned) >= len(versions)-1 && areViews(versions)
}

// mayHaveOthers reports whether s may have images that are no examples.
func (e *evidence) mayHaveOthers(s *listing) bool { return !s.byRows() && !e.at.Tree.Excluded.Complete }

// variant is a path without one of its parts. Partners have one in common, or one has the other's path.
type variant struct {
	rest string // without the ending
	part string
	slot int
}

// pattern returns the value of --exclude that matches the images with this part and an ending.
func (v variant) pattern(path string) string {
	name := filepath.Base(path)
	part, ending := tree.Literal(v.part), tree.Literal(name[len(withoutEnding(name)):])
	if v.slot == inPrefix && strings.HasPrefix(name, v.part+v.part) { // mask_* would also match the original mask_1
		part += part
	}
	return [...]string{inEnding: "*" + ending, inSuffix: "*" + part + ending, inPrefix: part + "*" + ending, inFolder: part, inFolderSuffix: "*" + part}[v.slot]
}

// These are the parts that partners may differ in.
const (
	inEnding       = iota // 1.jpg and 1.png
	inSuffix              // 1 and 1_mask
	inPrefix              // 1 and mask_1
	inFolder              // 1 and masks/1
	inFolderSuffix        // cat/1 and cat_gt/1
)

const separators = "-_. @"

// variantsOf returns the variants of a path, the shortest first.
func variantsOf(path string) []variant {
	dir, name := filepath.Split(path)
	stem := withoutEnding(name)
	bare := path[:len(dir)+len(stem)]
	found := []variant{{bare, name[len(stem):], inEnding}}
	isDigit := func(i int) bool { return '0' <= stem[i] && stem[i] <= '9' }
	parts := func(i int) bool { return strings.IndexByte(separators, stem[i]) >= 0 }
	for i, last := 1, strings.LastIndexFunc(stem, unicode.IsLetter); i <= last; i++ {
		endsWord, endsNumber := parts(i) && !parts(i-1), isDigit(i-1) && !isDigit(i)
		if endsWord || endsNumber {
			found = append(found, variant{bare[:len(dir)+i], stem[i:], inSuffix})
		}
	}
	if at := strings.IndexAny(stem, separators); at > 0 && !hasDigit(stem[:at]) {
		found = append(found, variant{dir + stem[at+1:], stem[:at+1], inPrefix})
	}
	if outer, own := filepath.Split(strings.TrimSuffix(dir, string(filepath.Separator))); own != "" && !hasDigit(own) {
		found = append(found, variant{outer + stem, own, inFolder})
		if at := strings.LastIndexAny(own, separators); at > 0 {
			found = append(found, variant{outer + own[:at] + string(filepath.Separator) + stem, own[at:], inFolderSuffix})
		}
	}
	return found
}

func hasDigit(name string) bool { return strings.ContainsAny(name, "0123456789") }

// inGrid matches the row and column of a tile.
var inGrid = regexp.MustCompile(`[-_]\pL\d+[-_]\pL\d+\.\w+$`)

// partners returns the images that add a part to the path of another, and those of one class that
// differ in only one part.
func (s *listing) partners() (derived, versions []*kind) {
	if s.paired == nil {
		s.paired = sync.OnceValues(s.findPartners)
	}
	return s.paired()
}

func (s *listing) findPartners() (derived, versions []*kind) {
	type family struct {
		rest        string
		slot, label int
	}
	labels, members := make(map[string]int, len(s.Files)), map[family]int{}
	for _, f := range s.Files {
		labels[withoutEnding(f.Path)] = f.Label
		for _, v := range variantsOf(f.Path) {
			members[family{v.rest, v.slot, f.Label}]++
		}
	}
	added, differing := kinds{}, [inFolderSuffix + 1]kinds{{}, {}, {}, {}, {}}
	for _, f := range s.Files {
		all := variantsOf(f.Path)
		extension := lists.Find(all[1:], func(v variant) bool {
			label, exists := labels[v.rest] // a pattern may have made an affix a part of the label
			return exists && (label == f.Label || v.slot < inFolder)
		})
		if extension.part != "" {
			added.add(strings.Join(dataset.WordsOf(extension.part), " "), extension.pattern(f.Path), f)
			continue
		}
		all = lists.Where(all, func(v variant) bool { return members[family{v.rest, v.slot, f.Label}] > 1 })
		for i, v := range all {
			last := i+1 == len(all) || all[i+1].slot != v.slot
			tiles := v.slot < inFolder && inGrid.MatchString(f.Path)
			if few := members[family{v.rest, v.slot, f.Label}] <= mostChoices; last && few && !tiles {
				differing[v.slot].add(v.part, v.pattern(f.Path), f)
			}
		}
	}
	sizes := s.sizesOfClasses()
	isMany := func(_ string, k *kind) bool { // too many to be an accident
		all := 0
		for class := range k.classes {
			all += sizes[class]
		}
		return k.count > 2 && 6*k.count >= all
	}
	for _, all := range differing {
		if many := all.where(isMany); len(many) > 1 && len(many) <= mostChoices && versions == nil {
			versions = many
		}
	}
	return added.where(func(part string, k *kind) bool { return isMany(part, k) || isCompanion(part) }), versions
}

// sizesOfClasses counts the images of each label in all splits.
func (s *listing) sizesOfClasses() map[int]int {
	sizes := map[int]int{}
	for _, f := range s.Files {
		sizes[f.Label]++
	}
	return sizes
}

func (e *evidence) suspectPartners(ctx context.Context, s *listing) *reading.Ambiguity {
	if !e.mayHaveOthers(s) {
		return nil
	}
	derived, _ := s.partners()
	if e.byClassFolders(s) {
		derived = append(derived, s.partnerClasses()...)
	}
	d := suspectKinds("masks, thumbnails or copies, since they repeat the names of other images", derived, false)
	if d == nil {
		return nil
	}
	d.Remote = areFewThumbnails(derived, len(s.Files))
	if len(s.Classes) == 2 && !e.works(ctx, d.Choices[0].Add) { // only one class would be left
		d.Choices = lists.Where(d.Choices, func(c reading.Choice) bool { return c.Assumed || e.works(ctx, c.Add) })
	}
	return d
}

// areFewThumbnails reports whether some kinds are only thumbnails, and at most 1 % of all images. Those are stray
// downloads. They show their class, and a split keeps them with their originals.
func areFewThumbnails(some []*kind, images int) bool {
	count := 0
	for _, k := range some {
		if !thumbnailWords.spell(k.part) {
			return false
		}
		count += k.count
	}
	return 100*count <= images
}

// partnerClasses returns the classes that repeat the names of others' images. Classes may number their
// files alike, but then the repeats are neither from several classes, nor absent from a third. And
// cat_masks is no class beside cat, nor SegmentationClass beside JPEGImages.
func (s *listing) partnerClasses() []*kind {
	namesakes, sizes := map[[2]string][]int{}, s.sizesOfClasses()
	key := func(f decode.File) [2]string { return [2]string{f.Split, withoutEnding(filepath.Base(f.Path))} }
	for _, f := range s.Files {
		namesakes[key(f)] = append(namesakes[key(f)], f.Label)
	}
	repeats, pairs, all := map[int]int{}, map[int]map[int]int{}, kinds{}
	for _, f := range s.Files {
		labels := namesakes[key(f)]
		all.add(s.Classes[f.Label], tree.Literal(s.Classes[f.Label]), f)
		if pairs[f.Label] == nil {
			pairs[f.Label] = map[int]int{}
		}
		if len(labels) > 1 {
			repeats[f.Label]++
		}
		if len(labels) == 2 && labels[0] != labels[1] {
			pairs[f.Label][labels[0]+labels[1]-f.Label]++
		}
	}
	generic := slices.ContainsFunc(s.Classes, imageWords.spell)
	return all.where(func(name string, k *kind) bool {
		label, _ := slices.BinarySearch(s.Classes, name)
		paired, originals := 0, 0
		for other, n := range pairs[label] {
			paired, originals = paired+n, originals+sizes[other]
		}
		original, extends := slices.BinarySearch(s.Classes, name[:max(0, strings.LastIndexAny(name, separators))])
		mirrors, marks := extends && sizes[original] == k.count, generic && markingWords.occurIn(name)
		if other := all[s.Classes[0]]; len(all) == 2 && other.count == k.count { // as 1.jpg and its mask 1.png
			marks = marks || filepath.Ext(other.first) != filepath.Ext(k.first)
		}
		stem := withoutEnding(filepath.Base(k.first))
		counted := (len(dataset.WordsOf(stem)) == 0 || imageWords.spell(stem)) && !isCompanion(name) // as 1.png and img_1.png
		unlikeNumbering := len(pairs[label]) > 1 || len(repeats) < len(s.Classes)
		if counted { // such names repeat by accident, so the class must mirror several others
			unlikeNumbering = len(pairs[label]) > 1 && nearlyAll(paired, originals)
		}
		suspect := mirrors || marks || unlikeNumbering && nearlyAll(paired, k.count)
		return suspect && k.count > 2 && nearlyAll(repeats[label], k.count)
	})
}

// suspectStrays looks for class folders that may hold a repository's figures, or images without a class.
func (e *evidence) suspectStrays(_ context.Context, s *listing) *reading.Ambiguity {
	const mostStrays = 4                                                // more small classes are a long tail
	if !e.byClassFolders(s) || !e.mayHaveOthers(s) || e.o.Evaluates() { // a network knows its classes
		return nil
	}
	sizes, tiny := s.sizesOfClasses(), 0
	sorted := slices.Sorted(maps.Values(sizes))
	for i := 0; i < min(mostStrays, len(sorted)-1) && sorted[i] <= tree.MaxPreviews; i++ {
		if (3+sorted[i])*sorted[i] <= sorted[i+1] { // 1 beside 4, or 8 beside 88
			tiny = sorted[i]
		}
	}
	found, trained := kinds{}, s.Counts()
	unlabelled := lists.Map(s.Classes, func(class string) bool {
		heldOut := namesSplit(class) && isHeldOut(folderPart(class).split)
		return len(s.Classes) > 2 && (heldOut || unlabelledWords.spell(class))
	})
	endings := map[string]bool{} // of the other classes
	for _, f := range s.Files {
		if sizes[f.Label] == trained[f.Label] && (sizes[f.Label] <= tiny || unlabelled[f.Label]) {
			found.add(s.Classes[f.Label], tree.Exactly(filepath.Dir(f.Path))+"/*"+tree.Literal(filepath.Ext(f.Path)), f) // the folder may also hold classes
		} else {
			endings[imagefile.Ending(f.Path)] = true
		}
	}
	strays := found.where(func(string, *kind) bool { return true })
	d := suspectKinds("figures or other images without a class", strays, false)
	if d == nil || e.o.Whole && len(s.Classes)-len(strays) < 2 { // an examination would accept a single class
		return nil
	}
	folders := e.top.ByPath()
	// A rare class is likelier than figures if it has a few images, and its files are like those of the other classes.
	d.Remote = !slices.ContainsFunc(strays, func(k *kind) bool {
		const fewest, shareOfOne = 3, 10
		label := slices.IndexFunc(s.Classes, func(class string) bool { return found[class] == k })
		own := folders[filepath.Dir(k.first)]
		single := k.count < fewest && shareOfOne*k.count <= len(s.Files)
		unlike := !endings[imagefile.Ending(k.first)] || own != nil && len(own.Others) > 0
		return unlabelled[label] || unlike || single && s.TestFolder == "" // a split holds only classes
	})
	return d
}
