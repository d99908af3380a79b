package rules

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/labels"
	"convoy/data/internal/tree"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// A reading that takes all images of a folder may take masks, thumbnails and figures with them. A
// companion shows itself by repeating the name of another image.

// suspect is a kind of image that may not be an example.
type suspect struct {
	patterns map[string]bool // for --exclude
	count    int
	first    string
}

// suspects are kinds of images by a key.
type suspects map[string]*suspect

func (all suspects) add(key, pattern, path string) {
	if all[key] == nil {
		all[key] = &suspect{patterns: map[string]bool{}, first: path}
	}
	all[key].patterns[pattern] = true
	all[key].count++
}

// sorted returns the kinds that keep accepts.
func (all suspects) sorted(keep func(key string, s *suspect) bool) (kept []*suspect) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if keep(key, all[key]) {
			kept = append(kept, all[key])
		}
	}
	return kept
}

func patternsOf(kinds ...*suspect) string {
	all := map[string]bool{}
	for _, s := range kinds {
		maps.Copy(all, s.patterns)
	}
	return strings.Join(slices.Sorted(maps.Keys(all)), ",")
}

// maxChoices is the number of like choices in a doubt.
const maxChoices = 8

// audit returns a doubt if a reading may take other files for examples, or merge classes.
func (v *inventory) audit(s *listing, p *proposal) error {
	s.noteAlike()
	if p.flags.Path == job.TableNone && !p.plausible && !p.confirmed && len(s.Classes) > 1 && !v.o.AsksForFolders() {
		if file := v.unreadLabels(); file != "" {
			return &reading.Doubt{
				Question: fmt.Sprintf("the folders of %s seem only to store the images, and files such as %s cannot be read as their labels: if they are, write the labels into a CSV file and name it with --labels", s.Root, file),
				Choices:  []reading.Choice{p.choice(v.top.Total)},
			}
		}
		s.Notes = append(s.Notes, fmt.Sprintf("the folders %s are read as classes: if they only store the files, name the labels with --labels or --label-pattern", dataset.FirstOf(s.Classes)))
	}
	if !v.at.Tree.Excluded.Complete {
		if doubt := s.doubtExamples(); doubt != nil {
			doubt.Choices = append(doubt.Choices, reading.Choice{Meaning: "every image is an example", Add: tree.Excluding(job.TableNone), Assumed: true})
			return doubt
		}
	}
	if p.confirmed || s.deeper == nil {
		return nil
	}
	return s.deeper
}

// noteAlike names classes that differ only in letter case or spaces.
func (s *listing) noteAlike() {
	var pairs []string
	folded := map[string]string{}
	for _, class := range s.Classes {
		if other, found := folded[labels.Fold(class)]; found {
			pairs = append(pairs, fmt.Sprintf("%q and %q", other, class))
		}
		folded[labels.Fold(class)] = class
	}
	if len(pairs) > 0 && len(s.tables) == 0 {
		s.Notes = append(s.Notes, "these are different classes: "+dataset.FirstOf(pairs))
	}
}

// doubtExamples asks which files to leave out, or returns nil.
func (s *listing) doubtExamples() *reading.Doubt {
	derived, parts := s.companionFiles()
	if kinds := slices.Concat(derived, s.companionFolders(), s.strayClasses()); len(kinds) > 0 {
		d := &reading.Doubt{Question: fmt.Sprintf("%s has images that may be masks, previews or other files without a class: %s", s.Root,
			dataset.FirstOf(lists.Map(kinds, func(k *suspect) string { return text.NumberOf(k.count, "file") + " such as " + k.first })))}
		d.Choices = []reading.Choice{{Meaning: "they are not examples", Add: tree.Excluding(patternsOf(kinds...))}}
		for i := 0; len(kinds) > 1 && i < min(len(kinds), maxChoices); i++ {
			d.Choices = append(d.Choices, reading.Choice{Meaning: "only files such as " + kinds[i].first + " are not examples", Add: tree.Excluding(patternsOf(kinds[i]) + "," + job.TableNone)})
		}
		return d
	}
	if len(parts) < 2 {
		if parts = s.twins(); len(parts) < 2 {
			return nil
		}
	}
	d := &reading.Doubt{Question: fmt.Sprintf("in %s, files such as %s may be parts or versions of one image; to train on all its channels, join them into one RGB file",
		s.Root, dataset.FirstOf(lists.Map(parts, func(k *suspect) string { return k.first })))}
	for i, k := range parts[:min(len(parts), maxChoices)] {
		others := slices.Delete(slices.Clone(parts), i, i+1)
		d.Choices = append(d.Choices, reading.Choice{Meaning: "only files such as " + k.first + " are examples", Add: tree.Excluding(patternsOf(others...))})
	}
	return d
}

// affix is a word before or after the name that several files share.
type affix struct {
	base, word, number string
	before, after      string // the text around the base, with the file's ending
}

var (
	suffixed = regexp.MustCompile(`^(.*?[^-_. ])([-_. ]+(\pL+)[-_]?(\d{0,3}))$`)
	attached = regexp.MustCompile(`^(.*\d)((?:[-_. ]*(\pL+))+())$`)       // 12mask, 12_ground_truth
	rescaled = regexp.MustCompile(`^(.*?[^-_. @])([-_. @]+\d+(x)\d*())$`) // 12-150x150, 12@2x
	prefixed = regexp.MustCompile(`^((\pL+)[-_. ]+)(.+)$`)
)

// affixesOf returns the ways to divide a file's name.
func affixesOf(name string) (found []affix) {
	stem := withoutEnding(name)
	for _, re := range []*regexp.Regexp{rescaled, suffixed, attached} {
		if m := re.FindStringSubmatch(stem); m != nil && (found == nil || found[0].base != m[1]) {
			found = append(found, affix{base: m[1], word: strings.ToLower(m[3]), number: m[4], after: name[len(m[1]):]})
		}
	}
	if m := prefixed.FindStringSubmatch(stem); m != nil {
		found = append(found, affix{base: m[3], word: strings.ToLower(m[2]), before: m[1], after: name[len(stem):]})
	}
	return found
}

func (a affix) pattern() string { return tree.Literal(a.before) + "*" + tree.Literal(a.after) }

// family identifies the files of one class that share a name.
type family struct {
	base  string
	label int
}

// byFolder calls see for each run of files in one folder.
func (s *listing) byFolder(see func(dir string, files []decode.File)) {
	for rest := s.Files; len(rest) > 0; {
		dir, _ := filepath.Split(rest[0].Path)
		n := slices.IndexFunc(rest, func(f decode.File) bool { other, _ := filepath.Split(f.Path); return other != dir })
		if n < 0 {
			n = len(rest)
		}
		see(dir, rest[:n])
		rest = rest[n:]
	}
}

// companionFiles returns the images whose names add a word to that of an image beside them, and those
// that are the channels of one image.
func (s *listing) companionFiles() (derived, channels []*suspect) {
	added, narrow, parts := suspects{}, suspects{}, suspects{}
	overreach := false // mask_* would also match the original mask_1
	s.byFolder(func(dir string, files []decode.File) {
		bare, plain, coloured := map[string]int{}, map[family]bool{}, map[family]int{}
		affixes := lists.Map(files, func(f decode.File) []affix { return affixesOf(f.Path[len(dir):]) })
		for i, f := range files {
			bare[withoutEnding(f.Path[len(dir):])] = f.Label
			for _, a := range affixes[i] {
				key := family{a.base, f.Label}
				plain[key] = plain[key] || !companionWords[a.word]
				if a.isChannel() {
					coloured[key]++
				}
			}
		}
		for i, f := range files {
			for _, a := range affixes[i] {
				key := family{a.base, f.Label}
				label, extends := bare[a.base] // a pattern may have made the word a part of the label
				if extends && (a.before == "" || label == f.Label && isTelling(a.word)) || (extends || plain[key]) && companionWords[a.word] {
					added.add(a.word, a.pattern(), f.Path)
					narrow.add(a.word, tree.Literal(a.before)+digitRuns.ReplaceAllString(tree.Literal(a.base), "*")+tree.Literal(a.after), f.Path)
					overreach = overreach || a.before != "" && strings.HasPrefix(a.base, a.before)
					break
				} else if coloured[key] > 1 && a.isChannel() {
					parts.add(a.word+a.number, a.pattern(), f.Path)
					break
				}
			}
		}
	})
	if overreach {
		added = narrow
	}
	derived = added.sorted(func(word string, k *suspect) bool { return companionWords[word] || !copyWords[word] && s.isMany(k) })
	channels = parts.sorted(func(_ string, k *suspect) bool { return k.count > 1 && 4*len(parts)*k.count >= len(s.Files) })
	return derived, channels
}

// isChannel reports whether a suffix is one like _red or _c2. The c in 1_a, 1_b, 1_c only counts.
func (a affix) isChannel() bool {
	return a.before == "" && channelWords[a.word] && (a.word != "c" || a.number != "")
}

// isMany reports whether there are too many files of a kind for their names to be an accident.
func (s *listing) isMany(k *suspect) bool { return k.count > 2 && 6*k.count >= len(s.Files) }

// twins returns the endings of images that share their whole name, as 1.jpg and its mask 1.png do.
func (s *listing) twins() []*suspect {
	endings := suspects{}
	s.byFolder(func(_ string, files []decode.File) {
		count := map[string]int{}
		for _, f := range files {
			count[withoutEnding(f.Path)]++
		}
		for _, f := range files {
			if ending := filepath.Ext(f.Path); count[withoutEnding(f.Path)] > 1 && ending != "" {
				endings.add(ending, "*"+tree.Literal(ending), f.Path)
			}
		}
	})
	return endings.sorted(func(_ string, k *suspect) bool { return s.isMany(k) })
}

// companionFolders returns the folders with names such as masks whose images repeat the names of others.
// A class may be called mask too, and all classes may number their files alike. So a class is only
// suspect if it repeats names that are unique, from several classes or like other such classes.
func (s *listing) companionFolders() []*suspect {
	marked, classes := map[string][]decode.File{}, setOf(s.Classes)
	// Beside a class such as JPEGImages, SegmentationClass is suspect in any case.
	isMarked, generic := companionWords.endIn, slices.ContainsFunc(s.Classes, func(class string) bool { return isCalled(class, imageWords) })
	if generic {
		isMarked = companionWords.OccurIn
	}
	var plain [][]decode.File
	around, inClasses := s.around(), map[string]bool{} // the names in marked folders that are classes
	s.byFolder(func(dir string, files []decode.File) {
		names := strings.Split(tree.Slashed(dir[len(around):]), "/")
		slices.Reverse(names)
		if name := lists.Find(names, isMarked); name != "" {
			marked[name] = append(marked[name], files...)
			for i := 0; classes[name] && i < len(files); i++ {
				inClasses[withoutEnding(files[i].Path[len(dir):])] = true
			}
		} else {
			plain = append(plain, files)
		}
	})
	if len(marked) == 0 {
		return nil
	}
	const several = -1
	owners := map[string]int{} // the label of the images with each name
	for _, f := range slices.Concat(plain...) {
		stem := withoutEnding(filepath.Base(f.Path))
		if label, found := owners[stem]; found && label != f.Label {
			f.Label = several
		}
		owners[stem] = f.Label
	}
	found, sources := suspects{}, map[string]map[int]bool{}
	for name, files := range marked {
		sources[name] = map[int]bool{}
		for _, f := range files {
			base := filepath.Base(f.Path)
			stem := cmp.Or(lists.Find(affixesOf(base), func(a affix) bool { return companionWords[a.word] }).base, withoutEnding(base))
			if label, repeats := owners[stem]; repeats || inClasses[stem] && !classes[name] {
				found.add(name, tree.Literal(name), f.Path)
				sources[name][label] = true
			}
		}
		delete(sources[name], several)
	}
	return found.sorted(func(name string, k *suspect) bool {
		paired := len(found) > 1 && 2*len(found) == len(classes) && len(dataset.WordsOf(name)) > 1 // cat, cat_masks, dog, dog_masks
		return 2*k.count > len(marked[name]) && (!classes[name] || len(sources[name]) > 1 || paired || generic)
	})
}

// strayClasses returns the class folders that seem to hold a repository's figures, or images without a class.
func (s *listing) strayClasses() []*suspect {
	if len(s.tables) > 0 || len(s.Classes) < 3 {
		return nil
	}
	counts, stray := s.Counts(), map[int]bool{}
	most := slices.Max(counts)
	for i, class := range s.Classes {
		split, rank := dataset.SplitOf(class)
		unlabelled := unlabelledWords.Spell(class) || split == dataset.Test && rank < 2 && s.TestFolder == ""
		stray[i] = unlabelled || (ProjectWords.Spell(class) || isCalled(class, imageWords)) && 2*counts[i] <= most
	}
	found := suspects{}
	for _, f := range s.Files {
		if dir := filepath.Dir(f.Path); stray[f.Label] && slices.Contains(strings.Split(tree.Slashed(dir), "/"), s.Classes[f.Label]) {
			found.add(s.Classes[f.Label], tree.Exactly(dir)+"/*"+tree.Literal(filepath.Ext(f.Path)), f.Path) // the folder may also hold classes
		}
	}
	return found.sorted(func(string, *suspect) bool {
		return len(s.Classes) <= tree.MaxWrapped || len(found) == 1 && slices.Min(counts) <= tree.MaxPreviews
	})
}
