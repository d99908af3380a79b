package layouts

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/lists"
)

// Layout is a generated set, and the truth about it.
type Layout struct {
	Seed  int
	Words Words

	random   *rand.Rand
	language language      // of all its foreign words
	cipher   map[rune]rune // see say; nil for real words
	classes  []string
	examples []example         // the pixels of each hold its index
	splits   map[string]string // the name of each split in paths and cells; nil if the set has none
	files    map[string][]byte // by path
	others   int               // images that are not examples
	tiny     bool              // one class has at most three training examples
	zipped   bool

	tame       bool     // no difficulty may be added
	hard       []string // the difficulties, which may stop a command; a plain layout has none
	suspicious []string // the properties that may raise a question
	harmless   []string // all other properties

	// disguisedSplits says that the splits look like classes, like storage, or like a column of attributes.
	disguisedSplits bool
	// labelsInNames says that the file names have the labels. Any folders around them may look like classes.
	labelsInNames bool
	// unread has the names of the files with the labels, if their format need not be read.
	unread []string
}

type example struct {
	path, split string
	labels      []string
}

// Plain reports whether the layout must be read without a flag.
func (l *Layout) Plain() bool { return l.hard == nil }

// Traits lists all properties that the layout was given.
func (l *Layout) Traits() []string { return slices.Concat(l.hard, l.suspicious, l.harmless) }

// name returns the seed and the words, such as "17 real".
func (l *Layout) name() string { return fmt.Sprint(l.Seed, " ", l.Words) }

// String describes the layout in a few lines.
func (l *Layout) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d with %s words: difficulties %q, suspicious %q, other traits %q", l.Seed, l.Words, l.hard, l.suspicious, l.harmless)
	for _, e := range l.examples[:3] {
		fmt.Fprintf(&b, "\n  %s is %q", e.path, e.labels)
		if l.splits != nil {
			b.WriteString(" in " + e.split)
		}
	}
	others := maps.Clone(l.files)
	for _, e := range l.examples {
		delete(others, e.path)
	}
	for i, name := range slices.Sorted(maps.Keys(others)) {
		if i == 6 {
			fmt.Fprintf(&b, "\n  and %d more files", len(others)-i)
			break
		}
		fmt.Fprintf(&b, "\n  file %s", name)
		if slices.Contains([]string{".csv", ".jsonl"}, path.Ext(name)) {
			fmt.Fprintf(&b, " begins %.90q", others[name])
		}
	}
	return b.String()
}

func pick[T any](l *Layout, all ...T) T { return all[l.random.IntN(len(all))] }

// chance adds a trait to a list in one of n layouts.
func (l *Layout) chance(n int, list *[]string, trait string) bool {
	has := l.random.IntN(n) == 0
	if has {
		*list = append(*list, trait)
	}
	return has
}

// has gives one of n layouts a property that must cause neither a stop nor a warning.
func (l *Layout) has(n int, trait string) bool { return l.chance(n, &l.harmless, trait) }

// shows gives one of n layouts a property that may raise a question, although the usual reading is right.
func (l *Layout) shows(n int, trait string) bool { return l.chance(n, &l.suspicious, trait) }

// suffers gives one of n layouts a property that may cause a stop.
func (l *Layout) suffers(n int, trait string) bool { return !l.tame && l.chance(n, &l.hard, trait) }

// Generate returns the layout of a seed. The words change nothing but letters. A negative seed gives a table with
// a row for each patient.
func Generate(seed int, words Words) *Layout {
	l := &Layout{Seed: seed, Words: words, random: rand.New(rand.NewPCG(uint64(seed), 45)), files: map[string][]byte{}}
	l.tame, l.language, l.classes = l.random.IntN(4) == 0, pick(l, languages...), pick(l, ordinary...)
	if words == Nonsense {
		l.cipher = cipherOf(max(seed, -seed), l.language)
	}
	// One name that differs from all others cannot be told from an accident.
	inNames := l.suffers(8, "labels in names")
	l.tiny = !inNames && l.shows(10, "a tiny class")
	switch {
	case seed < 0:
		l.hard, l.suspicious = nil, nil
		l.inCases()
	case inNames:
		l.inNames()
	case l.suffers(10, "a label file for each image"):
		l.inLabelFiles()
	case l.suffers(20, "labels in a workbook or in nested JSON"):
		l.inUnreadFiles()
	case l.has(2, "class folders"):
		l.inFolders()
	default:
		l.inTables()
	}
	l.addStrays()
	l.sayTruth()
	if l.unread == nil && l.suffers(8, "in a repository") { // its question would come before the unread files
		l.disguisedSplits = true // a class with subfolders, beside a tiny one
		l.wrap(pick(l, "data", "src/cells/data"))
		l.put("setup.py", []byte("import setuptools\n"))
		l.addOther(pick(l, "doc/images/overview.png", "assets/logo.png", "figures/loss.png"))
	} else if l.has(5, "in a folder") {
		l.wrap(pick(l, "dataset", "archive/pets-v2"))
	}
	l.zipped = l.has(6, "ZIP")
	return l
}

// chooseSplits gives half of the layouts two or three splits.
func (l *Layout) chooseSplits() {
	if !l.has(2, "splits") {
		return
	}
	names := pick(l, []string{"train", "test", "val"}, []string{"Training", "Testing", "Validation"}, []string{"train", "test", "valid"})
	if l.suffers(3, "foreign names of splits") {
		names = l.language.splits
	}
	l.splits = map[string]string{data.Train: names[0], data.Test: names[1]}
	if l.has(2, "three splits") {
		l.splits[data.Val] = names[2]
	}
}

// documentedSplits counts the splits that have a documented name.
func (l *Layout) documentedSplits() (n int) {
	for _, name := range l.splits {
		if isDocumented(name) {
			n++
		}
	}
	return n
}

// draw makes the examples. Every split has every class.
func (l *Layout) draw() {
	sizes := l.classSizes()
	largeTest := l.splits != nil && l.has(6, "more test than training examples")
	for _, split := range []string{data.Train, data.Val, data.Test} {
		if split != data.Train && l.splits[split] == "" {
			continue
		}
		for k, class := range l.classes {
			n := min(sizes[k], 2+l.random.IntN(2))
			if split == data.Train {
				n = sizes[k]
			} else if split == data.Test && largeTest {
				n = sizes[k] + 2
			}
			for range n {
				l.examples = append(l.examples, example{split: split, labels: []string{class}})
			}
		}
	}
	l.random.Shuffle(len(l.examples), func(i, k int) { l.examples[i], l.examples[k] = l.examples[k], l.examples[i] })
}

// classSizes returns the number of training examples in each class.
func (l *Layout) classSizes() []int {
	sizes := lists.Map(l.classes, func(string) int { return 2 + 24/len(l.classes) + l.random.IntN(4) })
	some := l.random.Perm(len(sizes))
	switch {
	case l.tiny:
		sizes[some[0]], sizes[some[1]] = 30, pick(l, 1, 2, 3)
	case l.has(8, "classes of very different sizes"):
		sizes[some[0]], sizes[some[1]] = 30, pick(l, 6, 10)
	}
	return sizes
}

// noise returns a number below n that depends only on an example and a purpose.
func noise(i int, purpose uint64, n int) int {
	return rand.New(rand.NewPCG(uint64(i), purpose)).IntN(n)
}

// put adds a file.
func (l *Layout) put(name string, content []byte) { l.files[l.say(name)] = content }

// place adds the images. name returns a path without its ending.
func (l *Layout) place(name func(i int, e example) string) {
	for i, e := range l.examples {
		l.examples[i].path = name(i, e) + ".png"
		l.put(l.examples[i].path, picture(i))
	}
}

// addOther adds an image that is not an example.
func (l *Layout) addOther(path string) {
	l.put(path, picture(len(l.examples)+l.others))
	l.others++
}

// sayTruth spells the examples and classes as the files do.
func (l *Layout) sayTruth() {
	l.classes = lists.Map(l.classes, l.say)
	for i, e := range l.examples {
		l.examples[i].path, l.examples[i].labels = l.say(e.path), slices.Sorted(slices.Values(lists.Map(e.labels, l.say)))
	}
}

func (l *Layout) addCompanions() {
	var companion func(dir, stem string) string
	mask := l.language.mask
	affixes := []string{"%s_mask", "%s_segmentation", "%s-depth", "%s.thumb", "%s_gt", "mask_%s", "%s_overlay", "%s_" + mask, mask + "-%s"}
	switch affix := pick(l, slices.DeleteFunc(affixes, l.namesHave)...); {
	case l.suffers(8, "companion images"):
		companion = func(dir, stem string) string { return dir + fmt.Sprintf(affix, stem) + ".png" }
	case l.suffers(14, "folders of companions"):
		folder := pick(l, "masks/", "thumbnails/", mask+"/")
		companion = func(dir, stem string) string { return strings.TrimSuffix(dir, "images/") + folder + stem + ".png" }
	case l.has(8, "companion files"):
		if differOnlyInNumbers(l.classes) {
			l.suspicious = append(l.suspicious, "numbered classes beside companion files")
		}
		for _, e := range l.examples {
			l.put(strings.TrimSuffix(e.path, "png")+"xmp", []byte("<x:xmpmeta/>"))
		}
		return
	default:
		return
	}
	some := !l.tiny && l.has(3, "one class has no companions") // a single pair may be an accident
	for _, e := range l.examples {
		if !some || !slices.Contains(e.labels, l.classes[0]) {
			l.addOther(companion(path.Split(strings.TrimSuffix(e.path, ".png"))))
		}
	}
}

// namesHave reports whether an example's name has an affix, which then cannot mark companions.
func (l *Layout) namesHave(affix string) bool {
	return slices.ContainsFunc(l.examples, func(e example) bool { return must(path.Match(fmt.Sprintf(affix, "*")+".png", path.Base(e.path))) })
}

func (l *Layout) addStrays() {
	for _, stray := range [][2]string{
		{"README.md", "# A data set\n"},
		{"LICENSE.txt", "Permission is granted, free of charge,\nto any person.\n"},
		{".DS_Store", "\x00\x01"},
		{"classes.txt", strings.Join(l.classes, "\n") + "\n"},
		{"results.csv", "epoch,loss\n1,0.9\n2,0.5\n3,0.4\n"},
		{"scripts/load.py", "import os\n"},
	} {
		if l.has(6, stray[0]) {
			l.put(stray[0], []byte(l.say(stray[1])))
		}
	}
	if l.has(8, "a preview") {
		l.addOther("preview.png")
	}
}

// wrap moves the set into a folder.
func (l *Layout) wrap(folder string) {
	folder, moved := l.say(folder), map[string][]byte{}
	for name, content := range l.files {
		moved[path.Join(folder, name)] = content
	}
	l.files = moved
	for i, e := range l.examples {
		l.examples[i].path = path.Join(folder, e.path)
	}
}
