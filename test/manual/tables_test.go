package manual

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A line of a page, with its cells if it is a row of a table.
type line struct {
	number int // from 1
	text   string
	cells  []string
	above  [][]string // the earlier rows of its table, from the headings on
}

// linesOf returns the lines of a page, with those of fenced blocks empty. It splits rows as GitHub
// does: at each | without a backslash, even within backquotes. A Markdown parser would not do, because
// it pads and cuts a row to the length of the headings without an error.
func linesOf(page string) (all []line) {
	page = fenced.ReplaceAllStringFunc(page, func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) })
	var table [][]string
	for i, text := range strings.Split(page, "\n") {
		l := line{number: i + 1, text: strings.TrimSpace(text), above: table}
		if row, is := strings.CutPrefix(strings.ReplaceAll(l.text, `\|`, ""), "|"); is {
			l.cells = strings.Split(strings.TrimSuffix(row, "|"), "|")
			table = append(table, l.cells)
		} else {
			table = nil
		}
		all = append(all, l)
	}
	return all
}

var delimiterRow = regexp.MustCompile(`^(\| *:?-+:? *)+\|?$`)

// tableFault says why a line breaks its table, or returns "".
func (l line) tableFault() string {
	second := len(l.above) == 1
	delimits := delimiterRow.MatchString(l.text)
	switch {
	case second && !delimits:
		return "want |---| below a table's headings"
	case delimits && !second:
		return "|---| is not the second row of its table"
	case len(l.above) == 0:
		return ""
	case l.cells == nil && l.text != "" && !strings.HasPrefix(l.text, "<!--"):
		return "want an empty line after a table"
	case l.cells != nil && len(l.cells) != len(l.above[0]):
		return fmt.Sprintf("%d cells below %d headings", len(l.cells), len(l.above[0]))
	}
	return ""
}

func TestTableFaults(t *testing.T) {
	const table = "| a | b |\n|---|:-:|\n"
	for page, want := range map[string]string{
		table + "| `1\\|2` | |\n\n" + table + "<!-- end -->": "",
		"```\n| a |\n```\n" + table + "| 1 |\n":              "6: 1 cells below 2 headings",
		table + "| `1|2` | 3 |\n":                            "3: 3 cells below 2 headings",
		table + table:                                        "4: |---| is not the second row of its table",
		table + "\n| 1 | 2 |\n":                              "5: want |---| below a table's headings",
		table + "text\n":                                     "3: want an empty line after a table",
	} {
		got := ""
		for _, l := range linesOf(page) {
			if fault := l.tableFault(); fault != "" {
				got += fmt.Sprintf("%d: %s", l.number, fault)
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q", page, got, want)
		}
	}
}

func TestTablesAreWhole(t *testing.T) {
	for page, text := range files(t, ".md") {
		for _, l := range linesOf(text) {
			if fault := l.tableFault(); fault != "" {
				t.Errorf("%s:%d: %s", page, l.number, fault)
			}
		}
	}
}

var (
	hexWord = regexp.MustCompile(`\b([0-9a-f]{7,12}|[0-9a-f]{40})\b`)
	origin  = regexp.MustCompile(`(?s)<!-- begin origin -->.*?<!-- end origin -->`)
)

// commitsIn returns the hashes that a page names, except those that only say which code was measured:
// in a table's column "commit", and in the origin of a page of benchmarks.
func commitsIn(page string) (all []string) {
	for _, l := range linesOf(origin.ReplaceAllString(page, "")) {
		for i, cell := range l.cells {
			if len(l.above) > 0 && i < len(l.above[0]) && strings.TrimSpace(l.above[0][i]) == "commit" {
				l.text = strings.Replace(l.text, cell, "", 1)
			}
		}
		all = append(all, hexWord.FindAllString(l.text, -1)...)
	}
	return slices.DeleteFunc(all, func(word string) bool { // numbers, and words such as "defaced"
		return !strings.ContainsAny(word, "abcdef") || !strings.ContainsAny(word, "0123456789")
	})
}

func TestCommitsIn(t *testing.T) {
	const page = "See 1111aaa, not 1048576 or defaced.\n<!-- begin origin -->\nat 2222bbb\n<!-- end origin -->\n\n" +
		"| method | commit |\n|---|---|\n| in `3333ccc` | 4444ddd |\n\n```\ndigest 5555eee\n```\n"
	if got, want := commitsIn(page), []string{"1111aaa", "3333ccc"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestNoPageNeedsTheHistory: an installed manual has no commits to look up. Only releases are named by theirs.
func TestNoPageNeedsTheHistory(t *testing.T) {
	for page, text := range files(t, ".md") {
		if commits := commitsIn(text); len(commits) > 0 && page != "CHANGELOG.md" {
			t.Errorf("%s sends its reader to commit %s: give the facts in place, or in docs/reference/studies.md", page, commits[0])
		}
	}
}
