package split

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/job/reading"
)

// paths looks for groups in the paths of a set. The training examples come first.
type paths struct {
	files   []string
	labels  []int32
	train   int
	numbers func(row int) []float64 // see numbersOf
}

// suspects returns the widest part of the paths that looks like groups, and parts that a word names.
func (p paths) suspects() []suspect {
	depth, scope := p.scope()
	var found []suspect
	try := func(c cut, looksLikeGroups func(*parts) bool) (repeated bool) {
		s := p.cut(c)
		if s.rests != nil && looksLikeGroups(&s) && !s.hours() && !p.repeatsLabels(c, &s) {
			found = append(found, s.suspect(false))
		}
		return p.repeated(&s.tally)
	}
	for last := range depth {
		first := min(last, depth-scope)
		try(folderCut(first, last), func(s *parts) bool {
			return s.series() || s.handfuls() || first == last && s.groupsByLabels()
		})
		if first > 0 && first == last { // folders' names may restart although the files' do not
			try(folderCut(first-1, last), (*parts).handfuls)
		}
	}
	looksLikeStems := func(s *parts) bool {
		return !s.numberedByFileManager() && (s.copies() || s.series() || s.grid() || s.batches() || scope == 0 && s.stemsByLabels())
	}
	for _, longer := range stems() {
		for _, stem := range longer {
			if !try(stem.cut(scope), looksLikeStems) {
				break
			}
			if scope == 0 && depth > 0 {
				try(stem.cut(1), (*parts).batches)
			}
		}
	}
	for _, c := range affixCuts(p.files, scope) {
		try(c, func(s *parts) bool { return s.copies() && !s.numberedByFileManager() })
	}
	named, others := p.numberedWords()
	if found == nil && scope == 0 {
		found = others
	}
	if found == nil {
		return named
	}
	return append(named, slices.MaxFunc(found, func(a, b suspect) int { return cmp.Compare(a.repeats(), b.repeats()) }))
}

// repeated reports whether a part repeats in 1 % of the paths. Fewer cannot change a result.
func (p paths) repeated(t *tally) bool { return 100*t.repeats() >= len(p.files) }

// scope returns the most folders that a path has, and how many of them tell its files apart. If
// cat/7.png and dog/7.png both exist, then the names restart, and a 7 means nothing without its folder.
func (p paths) scope() (depth, folders int) {
	for _, file := range p.files {
		depth = max(depth, strings.Count(file, "/"))
	}
	for ; folders < depth; folders++ {
		names := make(map[string]bool, len(p.files))
		for _, file := range p.files {
			names[file[max(tail(file, folders), 0):]] = true
		}
		if 100*len(names) >= 99*len(p.files) {
			break
		}
	}
	return depth, folders
}

var wordAndNumber = regexp.MustCompile(`(?:^|[^\pL\pN])(\pL+[-_ ]?)[0-9]`)

// numberedWords tries the parts such as p12 that the first or the last path has anywhere. It returns
// those that sources name, and those in nearly all paths whose images have one label.
func (p paths) numberedWords() (named, others []suspect) {
	var words []string
	for _, match := range wordAndNumber.FindAllStringSubmatch(p.files[0]+"/"+p.files[len(p.files)-1], -1) {
		words = append(words, match[1])
	}
	for _, word := range slices.Compact(slices.Sorted(slices.Values(words))) {
		c := cutOf("(" + word + "[0-9]+)")
		switch s := p.cut(c); {
		case s.shared == 0 || p.repeatsLabels(c, &s):
		case s.named(word):
			named = append(named, s.suspect(true))
		case 10*s.rows >= 9*len(p.files) && s.pure() && s.groupsByLabels():
			others = append(others, s.suspect(false))
		}
	}
	return named, others
}

// parts is the tally of a cut, with the rests: what follows the part in each path, but for the extension.
// It counts only paths that share their part.
type parts struct {
	tally
	pattern   string
	rests     map[string]int // nil if too few paths share a part
	originals int            // paths whose name is all in the part
	extending int            // paths in groups with an original
	crossing  int            // groups with held-out paths
}

func (p paths) cut(c cut) parts {
	s := parts{pattern: c.pattern}
	part := func(row int) string {
		start, end := c.find(p.files[row])
		return p.files[row][start:end]
	}
	s.tally = tallyOf(p.labels, part)
	if s.shared < fewestGroups || !p.repeated(&s.tally) {
		return s
	}
	s.rests = map[string]int{}
	if p.train < len(p.files) { // splits whose names restart would multiply the groups of a class
		s.concentration = max(s.concentration, tallyOf(p.labels[:p.train], part).concentration)
	}
	held, original := make([]bool, len(s.sizes)), make([]bool, len(s.sizes))
	for row, file := range p.files {
		if !s.isShared(row) {
			continue
		}
		start, end := c.find(file)
		rest := strings.TrimSuffix(file[end:], path.Ext(file))
		s.rests[rest]++
		g, whole := s.group[row], rest == "" && (start == 0 || file[start-1] == '/')
		if whole {
			s.originals++
		}
		if whole && !original[g] {
			original[g], s.extending = true, s.extending+s.sizes[g]
		}
		if row >= p.train && !held[g] {
			held[g], s.crossing = true, s.crossing+1
		}
	}
	return s
}

func (s *parts) suspect(named bool) suspect {
	of, _ := reading.Pattern("", s.pattern) // the pattern is valid
	return suspect{Grouping{Pattern: s.pattern, Of: of}, s.tally, named}
}

// mostRests reports whether most of the rests that are not empty have a property.
func (s *parts) mostRests(has func(rest string) bool) bool {
	balance := 0
	for rest, n := range s.rests {
		if rest != "" && has(rest) {
			balance += n
		} else if rest != "" {
			balance -= n
		}
	}
	return balance > 0
}

// numbered reports whether the parts have digits. A mere word is more often a source or a view.
func (s *parts) numbered() bool {
	return s.most(func(part string) bool { return hasDigit(path.Base(part)) })
}

// recurring reports whether the groups use the same few rests, as a counter within a group gives them.
func (s *parts) recurring() bool {
	uses := share(s.sharing(), len(s.rests))
	return len(s.rests) > 1 && uses >= 3 && uses*uses >= float64(s.shared)
}

// restarts reports whether the parts are a counter that restarts in each class or in each split, as
// in 12_cat and 12_dog.
func (s *parts) restarts() bool {
	return s.agreement < s.chance/2 || s.crossing == s.repeats() && !s.predictsLabels()
}

var inBrackets = regexp.MustCompile(`^ ?\([0-9]+\)$`)

// numberedByFileManager reports names such as "12 (3)", which unrelated files get in one folder.
func (s *parts) numberedByFileManager() bool {
	return s.mostRests(inBrackets.MatchString) && !s.most(func(part string) bool { return isCode(path.Base(part)) })
}

var (
	dateAndHour       = regexp.MustCompile(`[0-9]{4}[-_.][0-9]{2}[-_.][0-9]{2}[^0-9]+[0-9]{1,2}$`)
	minutesAndSeconds = regexp.MustCompile(`^[^0-9][0-5][0-9][^0-9][0-5][0-9](?:[^0-9]|$)`)
)

// hours reports parts that end in the middle of a time of day, as in "Screenshot 2021-10-15 at 10.41.32". Images
// are often collected class by class, so those of an hour share a label without showing the same thing.
func (s *parts) hours() bool {
	return s.most(dateAndHour.MatchString) && s.mostRests(minutesAndSeconds.MatchString)
}

// copies reports names that extend another one with the same label: 7 and 7_aug1.
func (s *parts) copies() bool {
	counter := !s.numbered() && s.mostRests(func(rest string) bool { return !hasLetter(rest) }) // image, image_1
	return 4*s.extending >= 3*s.sharing() && s.originals < s.sharing() && s.agreement >= 0.9 && s.dividesClasses() && !counter
}

// counted reports whether the parts have numbers, and the rests count within them.
func (s *parts) counted() bool {
	return s.numbered() && s.recurring() && !s.restarts() && (s.pure() || s.size() <= largeGroup)
}

// many reports whether there are many groups, and at least four for each class.
func (s *parts) many() bool { return s.shared >= manyGroups && s.concentration < 0.3 }

// series reports the frames of videos, or the photos of patients: p12_3 and p12/3.
func (s *parts) series() bool { return s.many() && s.counted() }

// grid reports the tiles of slides, of which fewer are enough: s1_r0_c2.
func (s *parts) grid() bool {
	return s.concentration < 2.0/3 && s.counted() && s.mostRests(func(rest string) bool { return len(number.FindAllString(rest, 2)) == 2 })
}

// handfuls reports many small groups of one label, whatever the rests are: p12/IMG_8231.
func (s *parts) handfuls() bool {
	return s.many() && s.pure() && s.size() < 2*tinyGroup && s.numbered()
}

// batches reports handfuls of one size, as tools for augmentation make: 7_f3a9 and 7_c01d.
func (s *parts) batches() bool { return s.handfuls() && s.even() && len(s.rests) > 1 }

// stemsByLabels reports stems with one label for all their images.
func (s *parts) stemsByLabels() bool {
	return s.pure() && s.groupsByLabels() && len(s.rests) > 1 && (s.numbered() || s.properNames())
}

// properNames reports stems such as ana and luis. They are counted through or equally large, unlike
// the kinds of a class (tabby_0931). They have words of their own, unlike sources (cat_flickr, dog_flickr).
func (s *parts) properNames() bool {
	words := map[string]bool{}
	for _, stem := range s.values {
		for word := range strings.FieldsFuncSeq(stem, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
			words[word] = true
		}
	}
	return len(words) >= len(s.values) && (s.recurring() || s.even())
}
