package labels

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/notice"
	"convoy/job"
)

// divide returns the labels in each distinct cell.
func (r *reader) divide() ([][]string, error) {
	cells := make([]string, len(r.cells.Values))
	for _, row := range r.rows {
		cells[row.Label] = r.cell(row)
	}
	parts, err := r.parseLists(cells)
	if err != nil {
		return nil, err
	}
	var plain []string
	s, written := separator(r.o.Separator), false
	for i, cell := range cells {
		if parts[i] == nil && cell != "" {
			plain = append(plain, cell)
		}
		written = written || parts[i] != nil && !r.listed[i]
		if _, is := parseChoices(cell); is { // Label Studio writes one label as it is
			s = cmp.Or(s, job.SeparatorNone)
		}
	}
	if s == "" {
		var note notice.Notice
		if s, note, err = findSeparator(plain, r.offer); err != nil {
			return nil, err
		}
		r.Notes.Add(note)
	} else if other := s.suspectOther(plain); other != nil {
		r.Ambiguities = append(r.Ambiguities, other)
	}
	if s != job.SeparatorNone || !written && len(plain) > 0 {
		r.Separator = string(s)
	}
	for i, cell := range cells {
		if parts[i] == nil && cell != "" {
			parts[i] = s.split(cell)
		}
	}
	return parts, nil
}

// parseLists returns the items of each cell that is a list, and nil for the others. Brackets without
// quotes may be part of a name, as in (none) or (0, 2).
func (r *reader) parseLists(cells []string) ([][]string, error) {
	lists, all, whole := make([][]string, len(cells)), true, r.o.Separator == job.SeparatorNone
	for i, cell := range cells {
		items, is := parseList(cell)
		switch {
		case is:
			lists[i] = append([]string{}, items...)
		case !whole && (strings.HasPrefix(cell, "[") && hasQuotes(cell) || strings.HasPrefix(cell, `{"`) || strings.HasPrefix(cell, "[[")):
			return nil, fmt.Errorf(`the label %.60q is neither a name nor a list of names: write cat or ["cat", "dog"], or choose another column with --label-column`, cell)
		case cell != "":
			all = false
		}
	}
	// Among names, a list of quoted names is a list whatever the separator: that is about the names.
	keepQuoted := !whole || !all || !slices.ContainsFunc(lists, func(list []string) bool { return len(list) > 1 })
	var bare []int
	for i, cell := range cells {
		switch {
		case lists[i] == nil || r.listed[i] || keepQuoted && (hasQuotes(cell) || len(lists[i]) == 0):
		case whole || !all && cell[0] != '[':
			lists[i] = nil
		default:
			bare = append(bare, i)
		}
	}
	if r.o.Separator != "" || len(bare) == 0 || !mayBeNames(cells, lists, bare) {
		return lists, nil
	}
	ambiguity := oneOrSeveral(cells[bare[0]], r.freeSeparator(), true)
	ambiguity.Stops = true
	return nil, ambiguity
}

func hasQuotes(cell string) bool { return strings.ContainsAny(cell, `"'`) }

// mayBeNames reports whether the lists without quotes may be ranges, colours or other names. Lists of
// labels differ in length, or share their items.
func mayBeNames(cells []string, lists [][]string, bare []int) bool {
	occurs, most := map[string]int{}, 0
	for _, i := range bare {
		if len(lists[i]) < 2 || len(lists[i]) != len(lists[bare[0]]) {
			return false
		}
		for _, item := range lists[i] {
			occurs[item]++
			most = max(most, occurs[item])
		}
	}
	return cells[bare[0]][0] == '(' || most <= 2 && len(occurs) > len(bare) // neighbouring ranges share an end
}

// freeSeparator returns a separator that divides no cell. It says only that the set is multi-label.
func (r *reader) freeSeparator() separator {
	s := "|"
	for _, cell := range r.cells.Values {
		for strings.Contains(cell, s) {
			s += "|"
		}
	}
	return separator(s)
}

// parseChoices reads the object in which Label Studio lists several labels.
func parseChoices(cell string) (items []string, is bool) {
	if !strings.HasPrefix(cell, "{") {
		return nil, false
	}
	key, list, _ := strings.Cut(strings.TrimSuffix(cell[1:], "}"), ":")
	if list = strings.TrimSpace(list); strings.Trim(key, "\"' \t\r\n") != "choices" || !strings.HasPrefix(list, "[") {
		return nil, false
	}
	return parseList(list)
}

// parseList reads a list as JSON, Python and NumPy write it.
func parseList(cell string) (items []string, is bool) {
	if len(cell) < 2 || !slices.Contains([]string{"[]", "()", "{}"}, cell[:1]+cell[len(cell)-1:]) {
		return nil, false
	}
	if json.Unmarshal([]byte(cell), &items) == nil {
		return items, true
	}
	if chosen, is := parseChoices(cell); is {
		return chosen, true
	}
	items, rest := nil, cell[1:len(cell)-1]
	ends := ","
	if !strings.Contains(rest, ",") && !slices.ContainsFunc(strings.Fields(rest), func(s string) bool { return !sheet.IsNumber(s) }) {
		ends = " \n"
	}
	for {
		if rest = strings.TrimLeft(rest, ", \n\t"); rest == "" {
			return items, true
		}
		var item string
		if rest[0] == '\'' || rest[0] == '"' {
			if item, rest, is = cutQuoted(rest); !is {
				return nil, false
			}
		} else {
			end := strings.IndexAny(rest+ends, ends)
			if item, rest = rest[:end], rest[end:]; strings.ContainsAny(item, ":[]{}") {
				return nil, false // objects, or lists in a list
			}
		}
		items = append(items, item)
	}
}

// cutQuoted reads the quoted text at the start of s.
func cutQuoted(s string) (item, rest string, closed bool) {
	var b strings.Builder
	for rest = s[1:]; rest != "" && rest[0] != s[0]; {
		r, _, tail, err := strconv.UnquoteChar(rest, s[0])
		if err != nil {
			return "", "", false
		}
		b.WriteRune(r)
		rest = tail
	}
	if rest == "" {
		return "", "", false
	}
	return b.String(), rest[1:], true
}
