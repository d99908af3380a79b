package labels

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"convoy/data/internal/sheet"
	"convoy/internal/lists"
	"convoy/job"
)

// spelling is one of the ways in which a class is written.
type spelling struct {
	text         string
	rows, trains int // of all splits, and of the first
}

// name finds the classes of each cell's parts. Parts that differ only in letter case, in spaces or in
// how they write a number are one class if that is how people mistype.
func (r *reader) name(parts [][]string) error {
	exact := r.o.Spelling == job.SpellingExact || r.o.Spelling == "" && r.tables[0].Labels[0].Named
	rows, trains := r.counts()
	classes, at := map[string]int32{}, map[string]int{}
	var spellings [][]spelling
	r.sets = make([][]int32, len(parts))
	for i, list := range parts {
		for _, part := range list {
			if part = sheet.Clean(part); part == "" {
				continue
			}
			key := part
			if !exact && utf8.RuneCountInString(part) > 1 { // a and A are classes of handwriting
				key = Fold(part)
			}
			class, known := classes[key]
			if !known {
				class, classes[key], spellings = int32(len(spellings)), int32(len(spellings)), append(spellings, nil)
			}
			if _, known := at[part]; !known {
				at[part], spellings[class] = len(spellings[class]), append(spellings[class], spelling{text: part})
			}
			s := &spellings[class][at[part]]
			s.rows, s.trains = s.rows+rows[i], s.trains+trains[i]
			r.sets[i] = append(r.sets[i], class)
		}
		r.sets[i] = sortedSet(r.sets[i])
	}
	r.chooseSpellings(spellings, exact)
	if err := r.checkMeasured(); err != nil || r.o.Spelling != "" {
		return err
	}
	return checkMerged(spellings)
}

// checkMerged returns a doubt if a second spelling is about as frequent as a class. Extra spaces, a
// word in three letter cases, and .0 behind several numbers are never meant to tell classes apart.
func checkMerged(spellings [][]spelling) error {
	smallest, decimals := 0, 0
	for _, list := range spellings {
		if len(list) > 1 && plainNumber(list[0].text) == plainNumber(list[1].text) {
			decimals++
		}
		rows := 0
		for _, s := range list {
			rows += s.trains
		}
		if rows > 0 && (smallest == 0 || rows < smallest) {
			smallest = rows
		}
	}
	for _, list := range spellings {
		usual := slices.MaxFunc(list, func(a, b spelling) int { return a.trains - b.trains })
		for _, s := range list {
			rare := s.trains <= 1 || 20*s.trains <= usual.trains || 3*s.trains <= usual.trains && 3*s.trains <= smallest
			careless := slices.Equal(strings.Fields(s.text), strings.Fields(usual.text)) ||
				len(list) > 2 && utf8.RuneCountInString(sheet.Key(s.text)) > 2 || decimals > 1 && plainNumber(s.text) == plainNumber(usual.text)
			if s != usual && (len(spellings) == 1 || !rare && !careless) {
				return Doubt(fmt.Sprintf("%.40q and %.40q, in %d and %d rows, may be one class or two", usual.text, s.text, usual.rows, s.rows),
					Choice("one class", job.Table{Spelling: job.SpellingLoose}, true), Choice("two classes", job.Table{Spelling: job.SpellingExact}, false))
			}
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
		r.note("labels that are only written differently are read as one class: %s; %s keeps them apart", lists.First(merged, few), flags(job.Table{Spelling: job.SpellingExact}))
	}
	if len(apart) > 0 {
		r.note("these are different classes: %s", lists.First(apart, few))
	}
}

// checkMeasured returns an error if the labels are measurements or probabilities.
func (r *reader) checkMeasured() error {
	const most = 20 // grades such as 1.5 may be classes
	var fractions []string
	for _, name := range r.Classes {
		if strings.ContainsAny(name, ".,") && sheet.IsNumber(strings.Replace(name, ",", ".", 1)) {
			fractions = append(fractions, name)
		}
	}
	if len(fractions) > most && 2*len(fractions) > len(r.Classes) {
		return fmt.Errorf("the labels are numbers such as %s, and a network learns classes here: choose a column of classes with --label-column", lists.First(fractions, few))
	}
	return nil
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
