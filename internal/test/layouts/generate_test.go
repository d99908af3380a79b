package layouts

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"

	"convoy/data"
)

// layout is a generated set, and the truth about it.
type layout struct {
	*rand.Rand
	vocabulary
	examples []example         // the pixels of each hold its index
	files    map[string][]byte // by path
	splits   map[string]string // the name of each split in paths; nil if the set has none
	others   int               // images that are not examples
	tame     bool              // no difficulty may be added
	hard     []string          // the difficulties; a plain layout has none
	traits   []string          // its other properties, for a message
}

type example struct {
	path, split string
	labels      []string
}

// vocabulary is the names of classes.
type vocabulary struct {
	classes []string
	legacy  encoding.Encoding // in which old programs store them; nil for ASCII
}

var (
	words     = [][]string{{"cat", "dog"}, {"mole", "wart", "scar"}, {"Crazing", "Patches", "Scratches", "Inclusion"}, {"great_dane", "pug", "shiba_inu"}}
	numbers   = strings.Fields("0 1 2 3 4 5 6 7 8 9 10 11")
	languages = []vocabulary{
		{[]string{"Käfer", "Möwe", "écureuil"}, charmap.Windows1252},
		{[]string{"猫", "狗", "小鸟"}, simplifiedchinese.GBK},
		{[]string{"ねこ", "いぬ", "表示"}, japanese.ShiftJIS},
		{[]string{"고양이", "강아지"}, korean.EUCKR},
		{[]string{"кошка", "собака", "птица"}, charmap.Windows1251},
	}
	awkward = [][]string{
		{"(0, 2)", "(4, 6)", "(8, 12)"},
		{"tench, Tinca tinca", "goldfish, Carassius auratus", "stingray"},
		{"red apple", "green apple", "red pepper", "green pepper"},
		{"None", "Mild", "Severe"},
		{"NA", "EU", "SA"},
		{"1.1", "1.10", "1.2"},
		{"C", "C++", "C#"},
		{"-1", "0", "1"},
		{"train", "car", "plane"},
		{"mask", "no_mask"},
		{"it's", "a&b", "100%"},
	}
	// Some file systems cannot tell these apart, so only tables have them.
	cased = [][]string{{"a", "A", "b", "B"}, {"Cardigan", "cardigan", "poncho"}}
)

func pick[T any](l *layout, all ...T) T { return all[l.IntN(len(all))] }

// has gives one of n layouts a property that must not stop a command.
func (l *layout) has(n int, trait string) bool {
	has := l.IntN(n) == 0
	if has {
		l.traits = append(l.traits, trait)
	}
	return has
}

// suffers gives one of n layouts a property that may stop a command.
func (l *layout) suffers(n int, difficulty string) bool {
	has := !l.tame && l.IntN(n) == 0
	if has {
		l.hard = append(l.hard, difficulty)
	}
	return has
}

// generate returns the layout of a seed.
func generate(seed uint64) *layout {
	l := &layout{Rand: rand.New(rand.NewPCG(seed, 45)), files: map[string][]byte{}}
	l.tame = l.IntN(4) == 0
	l.classes = pick(l, words...)
	switch {
	case l.suffers(7, "labels in names"):
		l.draw(seed)
		l.inNames()
	case l.suffers(7, "a label file for each image"):
		l.classes = pick(l, numbers[:3], numbers, l.classes)
		l.draw(seed)
		l.inLabelFiles()
	case l.has(3, "class folders"):
		l.chooseClasses(awkward)
		l.draw(seed)
		l.inFolders()
	default:
		l.chooseClasses(slices.Concat(awkward, cased))
		l.draw(seed)
		l.inTables()
	}
	l.addStrays()
	l.wrap()
	return l
}

func (l *layout) chooseClasses(awkward [][]string) {
	switch {
	case l.suffers(4, "awkward classes"):
		l.classes = pick(l, awkward...)
	case l.has(4, "another language"):
		l.vocabulary = pick(l, languages...)
	case l.has(3, "numbers or phrases"):
		l.classes = pick(l, numbers[:2], numbers[1:4], numbers, []string{"golden retriever", "pug", "border collie"})
	}
}

// draw makes the examples. Every split has every class.
func (l *layout) draw(seed uint64) {
	splits := []string{data.Train}
	if l.has(2, "splits") {
		names := pick(l, []string{"train", "test", "val"}, []string{"Training", "Testing", "Validation"}, []string{"train", "test", "valid"})
		splits = []string{data.Train, data.Test, data.Val}[:pick(l, 2, 3)]
		l.splits = map[string]string{data.Train: names[0], data.Test: names[1], data.Val: names[2]}
	}
	for _, split := range splits {
		for _, class := range l.classes {
			n := 2 + l.IntN(2)
			if split == data.Train {
				n += 24/len(l.classes) + l.IntN(3)
			}
			for range n {
				l.examples = append(l.examples, example{split: split, labels: []string{class}})
			}
		}
	}
	rand.New(rand.NewPCG(seed, 1)).Shuffle(len(l.examples), func(i, k int) { l.examples[i], l.examples[k] = l.examples[k], l.examples[i] })
}

// noise returns a number below n that depends only on an example and a purpose.
func noise(i int, purpose uint64, n int) int {
	return rand.New(rand.NewPCG(uint64(i), purpose)).IntN(n)
}

// place writes the images. name returns a path without its ending.
func (l *layout) place(name func(i int, e example) string) {
	for i, e := range l.examples {
		l.examples[i].path = name(i, e) + ".png"
		l.files[l.examples[i].path] = picture(i)
	}
}

// stems returns names that say nothing about an image.
func (l *layout) stems() func(i int) string {
	form := pick(l, "%d", "%06d", "IMG_%04d", "ISIC_%07d", "my photo %d", "scan (%d)", "hash")
	return func(i int) string {
		if form == "hash" {
			return fmt.Sprintf("%07x%07x", noise(i, 2, 1<<28), noise(i, 3, 1<<28))
		}
		return fmt.Sprintf(form, i+1)
	}
}

// storage returns folders that say nothing about an image.
func (l *layout) storage() func(i int) string {
	folders := []string{pick(l, "", "images", "img", "JPEGImages")}
	if l.suffers(3, "storage folders") {
		folders = pick(l,
			[]string{"images_part_1", "images_part_2"}, []string{"images_001/images", "images_002/images", "images_003/images"},
			[]string{"2024-05-01", "2024-05-02"}, []string{"anna", "ben", "chris"}, []string{"0", "1", "2"}, []string{"DCIM/100CANON", "DCIM/101CANON"})
	}
	return func(i int) string { return folders[noise(i, 4, len(folders))] }
}

func (l *layout) inFolders() {
	stem, inner, counts := l.stems(), "", map[string]int{}
	if l.has(8, "a folder in each class") {
		inner = "images"
	}
	repeated, named := l.has(3, "names repeat in each class"), l.has(5, "names agree with folders")
	l.place(func(i int, e example) string {
		dir := path.Join(l.splits[e.split], e.labels[0], inner)
		if repeated {
			i = counts[dir]
			counts[dir]++
		}
		if named {
			return path.Join(dir, fmt.Sprint(e.labels[0], "_", i))
		}
		return path.Join(dir, stem(i))
	})
	file := column{"file", func(_ int, e example) string { return e.path }}
	switch {
	case l.has(6, "an agreeing table"):
		l.files["labels.csv"] = l.csv(',', "", file, column{"label", firstLabel})
	case l.has(6, "a table of credits"):
		l.files["credits.csv"] = l.csv(',', "", file, column{"url", func(i int, _ example) string { return fmt.Sprint("https://example.org/photo/", 7919*i) }})
	case l.suffers(6, "a table of something else"):
		l.files["info.csv"] = l.csv(',', "", file, attribute("weather", "sun", "rain", "fog"))
	}
	l.addCompanions()
}

func (l *layout) inNames() {
	form, folder := pick(l, "%s_%d", "%s.%d", "%s-%04d", "%s (%d)", "%s%d", "%04[2]d_%[1]s"), l.storage()
	l.place(func(i int, e example) string {
		return path.Join(l.splits[e.split], folder(i), fmt.Sprintf(form, e.labels[0], i))
	})
	l.addCompanions()
}

func (l *layout) inLabelFiles() {
	ending, form := pick(l, ".cls", ".cls", ".txt", ".json"), pick(l, "%s", "%s\n")
	if ending == ".json" {
		form = `{"label": %q, "width": 4}`
	}
	shard, packed := pick(l, "%s/shard-%06d", "%s/%d", "data-%s-%04d"), l.has(2, "tar shards")
	l.place(func(i int, e example) string {
		return fmt.Sprintf("%s/s%05d", strings.TrimPrefix(fmt.Sprintf(shard, l.splits[e.split], i%2), "/"), i)
	})
	for _, e := range l.examples {
		l.files[strings.TrimSuffix(e.path, ".png")+ending] = fmt.Appendf(nil, form, e.labels[0])
	}
	if packed {
		l.files = tarsOf(l.files)
	}
}

// addOther adds an image that is not an example.
func (l *layout) addOther(path string) {
	l.files[path] = picture(len(l.examples) + l.others)
	l.others++
}

func (l *layout) addCompanions() {
	var companion func(dir, stem string) string
	switch affix := pick(l, "%s_mask", "%s_segmentation", "%s-depth", "%s.thumb", "%s_gt", "mask_%s", "%s_overlay"); {
	case l.suffers(6, "companion images"):
		companion = func(dir, stem string) string { return dir + fmt.Sprintf(affix, stem) + ".png" }
	case l.suffers(12, "folders of companions"):
		folder := pick(l, "masks/", "thumbnails/")
		companion = func(dir, stem string) string { return strings.TrimSuffix(dir, "images/") + folder + stem + ".png" }
	case l.has(8, "companion files"):
		for _, e := range l.examples {
			l.files[strings.TrimSuffix(e.path, "png")+"xmp"] = []byte("<x:xmpmeta/>")
		}
		return
	default:
		return
	}
	some := l.has(3, "one class has no companions")
	for _, e := range l.examples {
		if !some || !slices.Contains(e.labels, l.classes[0]) {
			l.addOther(companion(path.Split(strings.TrimSuffix(e.path, ".png"))))
		}
	}
}

func (l *layout) addStrays() {
	for _, stray := range [][2]string{
		{"README.md", "# A data set\n"},
		{"LICENSE.txt", "Permission is granted, free of charge,\nto any person.\n"},
		{".DS_Store", "\x00\x01"},
		{"classes.txt", strings.Join(l.classes, "\n") + "\n"},
		{"results.csv", "epoch,loss\n1,0.9\n2,0.5\n3,0.4\n"},
		{"scripts/load.py", "import os\n"},
	} {
		if l.has(6, stray[0]) {
			l.files[stray[0]] = []byte(stray[1])
		}
	}
	if l.has(8, "a preview") {
		l.addOther("preview.png")
	}
}

// wrap moves the set into a folder.
func (l *layout) wrap() {
	repository := l.suffers(8, "in a repository")
	if !repository && !l.has(5, "in a folder") {
		return
	}
	folder, moved := pick(l, "dataset", "archive/pets-v2"), map[string][]byte{}
	if repository {
		folder = pick(l, "data", "src/cells/data")
	}
	for name, content := range l.files {
		moved[path.Join(folder, name)] = content
	}
	if l.files = moved; repository {
		l.files["setup.py"] = []byte("import setuptools\n")
		l.addOther(pick(l, "doc/images/overview.png", "assets/logo.png", "figures/loss.png"))
	}
}
