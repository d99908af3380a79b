package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// transcript returns the steps of all console blocks in Markdown text.
func transcript(text string) (all []step) {
	for _, b := range blocks(text) {
		if b.info == "console" {
			for _, s := range b.steps() {
				all = append(all, s.awaited())
			}
		}
	}
	return all
}

// untilPrinted begins a comment with the lines that the shell waits for, joined by lineBreak.
const untilPrinted, lineBreak = " # until it prints: ", " ¶ "

// awaited makes the shell wait for the shown output of a background command, as a reader does.
func (s step) awaited() step {
	if strings.HasSuffix(s.command, "&") && s.hasOutput() {
		s.command += untilPrinted + strings.Join(s.shown, lineBreak)
	}
	return s
}

// buildsOn matches the link with which a guide says that its examples continue a section of another
// page, such as [the tutorial's cluster](../tutorial.md#start-a-cluster) or [the example cluster](…).
// The anchor of a page's title stands for the text before its first section.
var buildsOn = regexp.MustCompile(`\[the (?:tutorial's|example) [^\]]+\]\(([^#)]+)#([^)]+)\)`)

// prerequisites returns the steps of other pages that a reader types before those of a guide.
func prerequisites(guide string, pages map[string]string) (all []step) {
	for _, m := range buildsOn.FindAllStringSubmatch(pages[guide], -1) {
		for section := range strings.SplitSeq(pages[path.Join(path.Dir(guide), m[1])], "\n## ") {
			if anchors("## " + strings.TrimPrefix(section, "# "))[0] == m[2] {
				all = append(all, transcript(section)...)
			}
		}
	}
	return all
}

// showsError reports whether the page expects the command to fail.
func (s step) showsError() bool {
	return slices.ContainsFunc(s.shown, func(line string) bool { return strings.HasPrefix(line, "coordinator: ") })
}

// renewed brings the shown lines to what came out: a line that did not gets the next one
// that begins with the same word, or goes. A single ? asks for the whole output.
func renewed(shown []string, out string) []string {
	lines, next := strings.Split(out, "\n"), 0
	if slices.Equal(shown, []string{"?"}) {
		return strings.Split(strings.TrimRight(out, "\n"), "\n")
	}
	first := func(line string) string { return strings.SplitN(strings.TrimSpace(line), " ", 2)[0] }
	var all []string
	for _, old := range shown {
		if p := plain(old); p == "" || p == "…" {
			all = append(all, old)
			continue
		}
		same := func(line string) bool { return matches(old, line) }
		like := func(line string) bool { return first(line) == first(old) }
		if i := slices.IndexFunc(lines[next:], same); i >= 0 {
			all, next = append(all, old), next+i+1
		} else if i := slices.IndexFunc(lines[next:], like); i >= 0 {
			all, next = append(all, lines[next+i]), next+i+1
		}
	}
	return all
}
