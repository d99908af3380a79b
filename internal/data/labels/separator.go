package labels

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/job"
)

// separator stands between the labels in a cell. It is a value of --label-separator.
type separator string

// split returns the labels in a cell.
func (s separator) split(cell string) (parts []string) {
	switch s {
	case job.SeparatorNone:
		return []string{cell}
	case job.SeparatorSpace:
		return strings.Fields(cell)
	}
	for part := range strings.SplitSeq(cell, string(s)) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// flag returns the flag that chooses s.
func (s separator) flag() string { return flags(job.Table{Separator: string(s)}) }

// findSeparator decides whether distinct cells hold several labels, as "clear primary" does, or one,
// as "golden retriever" does. The note says what it has decided. offer is from offerTarget.
func findSeparator(cells []string, offer string) (s separator, note notice.Notice, err error) {
	for _, s := range []separator{"|", ";", ",", job.SeparatorSpace} {
		e := s.weigh(cells)
		if e.joined == 0 {
			continue
		}
		if s == "," {
			if err := suspectDecimals(cells, e.example, offer, e.areLabels(s)); err != nil {
				return "", notice.Notice{}, err
			}
		}
		switch {
		case e.areLabels(s) && s == "," && areQualified(cells):
			return "", notice.Notice{}, oneOrSeveral(e.example, s, true)
		case e.areLabels(s):
			return s, notice.Notef("label_separator", "cells such as %.60q are read as several labels, since their parts recur", e.example).
				Advise("%s reads each as one class", separator(job.SeparatorNone).flag()), nil
		case !e.one(s):
			return "", notice.Notice{}, oneOrSeveral(e.example, s, false)
		case note.Text == "":
			note = notice.Notef("label_separator", "cells such as %.60q are read as one class", e.example).Advise("%s reads them as several labels", s.flag())
		}
	}
	return job.SeparatorNone, note, nil
}

// suspectOther returns an ambiguity if the user's separator divides no cell, and another one clearly does.
// The combinations of labels then become classes.
func (s separator) suspectOther(cells []string) *reading.Ambiguity {
	if s == job.SeparatorNone || s.weigh(cells).joined > 0 {
		return nil
	}
	other, _, err := findSeparator(cells, "")
	if err != nil || other == job.SeparatorNone {
		return nil
	}
	return Ambiguity(fmt.Sprintf("%s divides no cell, such as %.60q", s.flag(), other.weigh(cells).example),
		Choice("it lists several labels", job.Table{Separator: string(other)}, false), Choice("a cell is one class", job.Table{Separator: job.SeparatorNone}, true))
}

// oneOrSeveral returns the ambiguity of a cell that s would divide.
func oneOrSeveral(cell string, s separator, assumed bool) *reading.Ambiguity {
	return Ambiguity(fmt.Sprintf("%.60q may be one class or several labels", cell),
		Choice("a cell is one class", job.Table{Separator: job.SeparatorNone}, false), Choice("a cell lists several labels", job.Table{Separator: string(s)}, assumed))
}

// areQualified reports whether no word behind a comma ever comes first, as in "Smith, Ann" and "apple, red".
func areQualified(cells []string) bool {
	first, later := map[string]bool{}, map[string]bool{}
	for _, cell := range cells {
		for i, part := range separator(",").split(Fold(cell)) {
			first[part], later[part] = first[part] || i == 0, later[part] || i > 0
			if first[part] && later[part] {
				return false
			}
		}
	}
	return true
}

// evidence describes the distinct cells that a separator would divide.
type evidence struct {
	cells, parts int // all different ones
	joined       int // cells with several parts
	recurring    int // joined cells whose parts all occur in other cells too
	extending    int // joined cells that are another cell with one more part
	numbers      int // joined cells of numbers
	example      string
}

func (s separator) weigh(cells []string) (e evidence) {
	const most = 64 // parts of a cell that are compared
	sets, occurs := map[string][]string{}, map[string]int{}
	for _, cell := range cells {
		parts := s.split(Fold(cell))
		slices.Sort(parts)
		parts = slices.Compact(parts)
		key := strings.Join(parts, "\x00")
		if sets[key] != nil || len(parts) == 0 {
			continue
		}
		sets[key] = parts
		if len(parts) > 1 && e.example == "" {
			e.example = cell
		}
		for _, part := range parts {
			occurs[part]++
		}
	}
	e.cells, e.parts = len(sets), len(occurs)
	for _, parts := range sets {
		if len(parts) < 2 {
			continue
		}
		e.joined++
		if !slices.ContainsFunc(parts, func(part string) bool { return occurs[part] < 2 }) {
			e.recurring++
		}
		if !slices.ContainsFunc(parts, func(part string) bool { return strings.Trim(part, "0123456789") != "" }) {
			e.numbers++
		}
		for i := 0; i < len(parts) && len(parts) <= most; i++ {
			if sets[strings.Join(slices.Concat(parts[:i], parts[i+1:]), "\x00")] != nil {
				e.extending++
				break
			}
		}
	}
	return e
}

// areLabels reports whether the parts are clearly labels. Words need more than to recur, because
// they also do in "ace of spades" and "two of hearts".
func (e evidence) areLabels(s separator) bool {
	if s != job.SeparatorSpace {
		return 2*e.recurring >= e.joined && (s != "," || e.numbers == 0 || e.extending > 0) // 0,5 may be a half
	}
	return e.numbers == e.joined || e.joined >= 3 && e.cells > e.parts && 4*e.recurring >= 3*e.joined && 3*e.extending >= e.joined
}

// one reports whether the cells are clearly names. These have spaces and commas, but rarely the others.
func (e evidence) one(s separator) bool {
	return (s == job.SeparatorSpace || s == ",") && e.numbers < e.joined && 3*e.recurring < e.joined && 2*e.extending < e.joined
}
