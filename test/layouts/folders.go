package layouts

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

func (l *Layout) inFolders() {
	awkwardly := l.chooseClasses(l.has, awkward)
	if slices.ContainsFunc(l.classes, func(class string) bool { return slices.Contains(projectLike, l.say(class)) }) {
		l.suspicious = append(l.suspicious, "a class named like a repository's folder")
	}
	l.chooseSplits()
	l.draw()
	outer := func(int) string { return "" }
	if l.suffers(14, "storage folders around the classes") {
		outer = l.storageFolders()
	}
	inner, stem := l.subfolders(), l.stemsInFolders()
	l.place(func(i int, e example) string {
		return path.Join(l.splits[e.split], outer(i), e.labels[0], inner(i, e), stem(i, e))
	})
	// A table's cells, such as NA, need not mean what a folder's name means.
	agreeing := l.has
	if awkwardly {
		agreeing = l.suffers
	}
	switch file := (column{heading: "file", cell: wholePath}); {
	case agreeing(8, "an agreeing table"):
		l.putCSV("labels", file, column{heading: "label", cell: firstLabel})
		l.disguisedSplits = l.documentedSplits() == 0 // as storage around the classes, which format 4 reads
	case l.shows(6, "a table of credits"):
		l.addCredits()
	case l.shows(10, "a table of something else"):
		l.putCSV("info", file, attribute("weather", "sun", "rain", "fog"))
	}
	if l.splits == nil && l.hasStorageNames() && slices.ContainsFunc(l.suspicious, func(trait string) bool { return strings.HasPrefix(trait, "a table of") }) {
		l.hard = append(l.hard, "classes that are named like storage, beside a table")
	}
	if l.hasSubfoldersLikeASet() {
		l.hard = append(l.hard, "a class that looks like a split")
	}
	l.addCompanions()
}

// hasStorageNames reports whether the classes are dates, or parts in a documented word.
func (l *Layout) hasStorageNames() bool {
	first := l.say(l.classes[0])
	return differOnlyInNumbers(l.classes) && (strings.HasPrefix(first, "20") || strings.HasPrefix(first, "part"))
}

func isNumber(name string) bool { return digits.FindString(name) == name }

// hasSubfoldersLikeASet reports whether a class has subfolders that are named like other classes, or is
// called train and has any. Both are documented layouts of splits.
func (l *Layout) hasSubfoldersLikeASet() bool {
	return slices.ContainsFunc(l.examples, func(e example) bool {
		own := path.Base(path.Dir(e.path))
		return own != l.say(e.labels[0]) && own != e.labels[0] && (e.labels[0] == "train" || isNumber(own) && slices.Contains(l.classes, own))
	})
}

// subfolders returns folders within the classes.
func (l *Layout) subfolders() namer {
	form := pick(l, "patient%d", "%d", "2024-05-%02d", "batch_%d", "")
	words := []string{l.arbitrary(), l.arbitrary(), l.arbitrary()}
	// own returns one of three folders that no other class has.
	own := func(i int, e example) string {
		if form == "" {
			return words[noise(i, 9, 3)] + string(rune('a'+l.classOf(e)))
		}
		return fmt.Sprintf(form, 1+3*l.classOf(e)+noise(i, 9, 3))
	}
	switch {
	case l.shows(12, "a folder in each class"):
		name := pick(l, "images", "images", l.language.images)
		return func(int, example) string { return name }
	case l.shows(12, "each class has its own subfolders"):
		return own
	case l.shows(12, "some images lie in subfolders"):
		classes := pick(l, 1, len(l.classes))
		return func(i int, e example) string {
			if l.classOf(e) >= classes || noise(i, 10, 3) == 0 {
				return ""
			}
			return own(i, e)
		}
	case l.suffers(14, "the classes have the same subfolders"):
		shared := pick(l, []string{"indoor", "outdoor"}, []string{"1", "2", "3"}, []string{"40X", "100X"}, words)
		return func(i int, _ example) string { return shared[noise(i, 9, len(shared))] }
	}
	return func(int, example) string { return "" }
}

// stemsInFolders adds the names that only class folders allow to those of stems.
func (l *Layout) stemsInFolders() namer {
	rank, _ := l.ranks()
	switch {
	case l.shows(6, "names repeat in each class"):
		blank := l.blankStems()
		return func(i int, _ example) string { return blank(rank[i]) }
	case l.shows(16, "names pair up across classes"):
		suffix := pick(l, "-with-mask", "_seg", "_after", "_"+l.language.mask)
		return func(i int, e example) string {
			if l.classOf(e) == 0 {
				return fmt.Sprint(rank[i], suffix)
			}
			return fmt.Sprint(rank[i])
		}
	case l.has(6, "names agree with folders"):
		repeat := l.shows(3, "numbers repeat in each class")
		if shareAWord(l.classes) {
			l.suspicious = append(l.suspicious, "names share a word across classes")
		}
		return func(i int, e example) string {
			if repeat {
				i = rank[i]
			}
			return fmt.Sprint(e.labels[0], "_", i)
		}
	case l.has(10, "one name is by accident like another"):
		blank, suffix := l.blankStems(), pick(l, "", "_mask", "-with-mask", "_thumb")
		other := slices.IndexFunc(l.examples, func(e example) bool { return l.classOf(e) != l.classOf(l.examples[0]) })
		return func(i int, _ example) string {
			if i == 0 {
				return blank(other) + suffix
			}
			return blank(i)
		}
	}
	return l.stems(l.shows)
}

// addCredits adds a file that says where each image came from.
func (l *Layout) addCredits() {
	file, names := column{heading: "file", cell: pick(l, wholePath, baseName)}, []string{"credits", "author", "license"}
	if l.has(2, "foreign credits") {
		file.heading, names = l.language.file, l.language.credits
	}
	url := column{heading: "url", cell: func(i int, _ example) string { return fmt.Sprint("https://example.org/photo/", 7919*i) }}
	author, licence := attribute(names[1], "Ana Ruiz", "Bo Li", "Cem Ay"), attribute(names[2], "CC0", "CC-BY")
	columns := pick(l, []column{file, url}, []column{file, author}, []column{file, author, licence}, []column{url, file, author, licence})
	// Workbooks beside numbered folders are the structure of storage.
	if !differOnlyInNumbers(l.classes) && l.has(6, "credits in a workbook") {
		l.put(names[0]+".xlsx", workbookOf(l.rows(all, columns)))
		return
	}
	l.putCSV(names[0], columns...)
}
