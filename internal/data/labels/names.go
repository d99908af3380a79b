package labels

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"convoy/internal/data/sheet"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// spelling is one of the ways in which a class is written.
type spelling struct {
	text string
	rows int
}

// name finds the classes of each cell's parts. Parts that differ only in letter case, in width, in spaces
// or in how they write a number are one class.
func (r *reader) name(parts [][]string) error {
	exact := r.o.Spelling == job.SpellingExact || r.o.Spelling == "" && r.tables[0].Labels[0].Named
	rows, _ := r.counts()
	classes, at := map[string]int32{}, map[string]int{}
	var spellings [][]spelling
	r.sets = make([][]int32, len(parts))
	for i, list := range parts {
		for _, part := range list {
			if part = sheet.Clean(part); part == "" {
				continue
			}
			key := part
			if !exact {
				key = r.foldWidth(part)
			}
			if !exact && utf8.RuneCountInString(key) > 1 { // a and A are classes of handwriting
				key = Fold(key)
			}
			class, known := classes[key]
			if !known {
				class, classes[key], spellings = int32(len(spellings)), int32(len(spellings)), append(spellings, nil)
			}
			if _, known := at[part]; !known {
				at[part], spellings[class] = len(spellings[class]), append(spellings[class], spelling{text: part})
			}
			spellings[class][at[part]].rows += rows[i]
			r.sets[i] = append(r.sets[i], class)
		}
		r.sets[i] = sortedSet(r.sets[i])
	}
	r.chooseSpellings(spellings, exact)
	if err := r.checkFractions(); err != nil || r.o.Spelling != "" {
		return err
	}
	return r.checkMerged(spellings)
}

// foldWidth gives full-width and half-width characters their usual width. The first rules keep them apart.
func (r *reader) foldWidth(label string) string {
	if r.rules.First() {
		return label
	}
	return classnames.FoldWidth(label)
}

// checkMerged returns an ambiguity if two spellings of a class may be two classes. That needs a number or a short code,
// such as 01 beside 1 or Aa beside AA, of which neither spelling is rare. Width, spaces and .0 never tell classes apart.
func (r *reader) checkMerged(spellings [][]spelling) error {
	const longestCode, rare = 2, 5
	plain := func(s spelling) []string { return strings.Fields(plainNumber(r.foldWidth(s.text))) }
	for _, list := range spellings {
		first := slices.MaxFunc(list, func(a, b spelling) int { return a.rows - b.rows })
		isCode := utf8.RuneCountInString(first.text) <= longestCode || sheet.IsNumber(first.text)
		s := lists.Find(list, func(s spelling) bool { return rare*s.rows >= first.rows && !slices.Equal(plain(s), plain(first)) })
		if isCode && s.rows > 0 {
			return Ambiguity(fmt.Sprintf("%.40q and %.40q, in %d and %d rows, may be one class or two", first.text, s.text, first.rows, s.rows),
				Choice("they are one class", job.Table{Spelling: job.SpellingLoose}, true), Choice("they are two classes", job.Table{Spelling: job.SpellingExact}, false))
		}
	}
	return nil
}

// commonest returns the name of a class with these spellings.
func commonest(list []spelling) string {
	rows := map[string]int{}
	for _, s := range list {
		rows[plainNumber(s.text)] += s.rows
	}
	return plainNumber(slices.MaxFunc(list, func(a, b spelling) int { return rows[plainNumber(a.text)] - rows[plainNumber(b.text)] }).text)
}

func (r *reader) chooseSpellings(spellings [][]spelling, exact bool) {
	var merged, apart []string
	alike := map[string]string{}
	for _, list := range spellings {
		name := list[0].text
		if !exact {
			name = commonest(list)
		}
		for _, s := range list {
			if s.text != name && len(list) > 1 {
				merged = append(merged, fmt.Sprintf("%.40q as %.40q", s.text, name))
			}
		}
		key := Fold(name)
		if strings.Contains(key, ".") && sheet.IsNumber(key) {
			key = strings.TrimRight(key, "0")
		}
		if other, found := alike[key]; found {
			apart = append(apart, fmt.Sprintf("%.40q and %.40q", other, name))
		}
		alike[key], r.Classes = name, append(r.Classes, name)
	}
	if len(merged) > 0 {
		r.Notes.Add(notice.Notef("merged_spellings", "labels that are only written differently are read as one class: %s", lists.First(merged, few)).Advise("%s keeps them apart", flags(job.Table{Spelling: job.SpellingExact})))
	}
	if len(apart) > 0 {
		r.Notes.Add(notice.Notef("similar_classes", "these are different classes: %s", lists.First(apart, few)))
	}
}

// plainNumber removes the decimals from a whole number that a spreadsheet wrote as 1.0 or 1,00.
func plainNumber(cell string) string {
	if at := strings.IndexAny(cell, ".,"); at > 0 && at < len(cell)-1 && strings.Trim(cell[at+1:], "0") == "" {
		if _, err := strconv.Atoi(cell[:at]); err == nil {
			return cell[:at]
		}
	}
	return cell
}

// Fold returns the same text for cells that differ only in letter case, in spaces, or in how they
// write a whole number.
func Fold(cell string) string {
	cell = plainNumber(cell)
	if digits := strings.TrimLeft(cell, "0"); cell != "" && strings.Trim(digits, "0123456789") == "" {
		return cell[min(len(cell)-len(digits), len(cell)-1):]
	}
	return strings.ToLower(strings.Join(strings.Fields(cell), " "))
}
