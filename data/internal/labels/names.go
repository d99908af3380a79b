package labels

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"convoy/data/internal/sheet"
	"convoy/internal/lists"
)

// spelling is one of the ways in which a class is written.
type spelling struct {
	text string
	rows int
}

// name finds the classes of each cell's parts. Parts that differ only in letter case or spaces are one
// class, which gets the commonest spelling.
func (r *reader) name(parts [][]string) error {
	exact := r.tables[0].Labels[0].Named
	classes, at := map[string]int32{}, map[string]int{}
	var spellings [][]spelling
	r.sets = make([][]int32, len(parts))
	for i, list := range parts {
		for _, part := range list {
			part, key := keyOf(sheet.Clean(part), exact)
			if part == "" {
				continue
			}
			class, known := classes[key]
			if !known {
				class, classes[key], spellings = int32(len(spellings)), int32(len(spellings)), append(spellings, nil)
			}
			if _, known := at[part]; !known {
				at[part], spellings[class] = len(spellings[class]), append(spellings[class], spelling{text: part})
			}
			spellings[class][at[part]].rows += r.cells.Counts[i]
			r.sets[i] = append(r.sets[i], class)
		}
		r.sets[i] = sortedSet(r.sets[i])
	}
	r.chooseSpellings(spellings)
	return r.checkMeasured()
}

// keyOf returns a label's text, and the key that it shares with the others of its class. Single
// letters keep their case, because a and A are classes of handwriting.
func keyOf(label string, exact bool) (text, key string) {
	if exact || utf8.RuneCountInString(label) == 1 {
		return label, label
	}
	return plainNumber(label), Fold(label)
}

func (r *reader) chooseSpellings(spellings [][]spelling) {
	var merged, apart []string
	folded := map[string]string{}
	for _, list := range spellings {
		best := list[0]
		for _, s := range list {
			if s.rows > best.rows {
				best = s
			}
		}
		for _, s := range list {
			if s != best {
				merged = append(merged, fmt.Sprintf("%.40q as %.40q", s.text, best.text))
			}
		}
		if other, found := folded[Fold(best.text)]; found {
			apart = append(apart, fmt.Sprintf("%.40q and %.40q", other, best.text))
		}
		folded[Fold(best.text)], r.Classes = best.text, append(r.Classes, best.text)
	}
	if len(merged) > 0 {
		r.note("labels that are only written differently are read as one class: %s", lists.First(merged, few))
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
