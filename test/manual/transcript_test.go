// Package manual tests that README and docs tell the truth: it runs the commands that
// they show and compares what comes out, follows their links, and finds their messages in
// the source.
//
// A block marked console is run. Output that needs outside data, or that depends on the machine,
// goes into a block marked text, of which only the commands and flags are checked.
package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// block is a fenced part of a document.
type block struct {
	line int    // of its first text
	info string // after the fence: console is a transcript that is run
	text []string
}

// blocks returns the fenced parts of Markdown text.
func blocks(text string) []block {
	var all []block
	open := false
	for i, line := range strings.Split(text, "\n") {
		info, fence := strings.CutPrefix(strings.TrimLeft(line, " "), "```")
		switch {
		case fence && !open:
			all = append(all, block{line: i + 2, info: info})
			open = true
		case fence:
			open = false
		case open:
			last := &all[len(all)-1]
			last.text = append(last.text, line)
		}
	}
	return all
}

// step is a command of a transcript with the lines shown below it.
type step struct {
	line    int
	command string
	shown   []string
}

// steps splits a transcript at its prompts. A command continues after a backslash.
func (b block) steps() []step {
	var all []step
	for i := 0; i < len(b.text); i++ {
		command, prompt := strings.CutPrefix(b.text[i], "$ ")
		if !prompt {
			if len(all) > 0 {
				all[len(all)-1].shown = append(all[len(all)-1].shown, b.text[i])
			}
			continue
		}
		s := step{line: b.line + i}
		for strings.HasSuffix(command, `\`) && i+1 < len(b.text) {
			i++
			command += "\n" + b.text[i]
		}
		s.command = command
		all = append(all, s)
	}
	return all
}

// transcript returns the steps of all console blocks in Markdown text.
func transcript(text string) (all []step) {
	for _, b := range blocks(text) {
		if b.info == "console" {
			all = append(all, b.steps()...)
		}
	}
	return all
}

// buildsOn matches the link with which a guide says that its examples continue a section of another
// page, such as [the tutorial's cluster](../tutorial.md#start-a-cluster) or [the example cluster](…).
var buildsOn = regexp.MustCompile(`\[the (?:tutorial's|example) [^\]]+\]\(([^#)]+)#([^)]+)\)`)

// prerequisites returns the steps of other pages that a reader types before those of a guide.
func prerequisites(guide string, pages map[string]string) (all []step) {
	for _, m := range buildsOn.FindAllStringSubmatch(pages[guide], -1) {
		for section := range strings.SplitSeq(pages[path.Join(path.Dir(guide), m[1])], "\n## ") {
			if anchors("## " + section)[0] == m[2] {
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

// varying is what two runs of a command need not share: names of jobs, times, speeds.
var varying = []struct {
	what *regexp.Regexp
	name string
}{
	{regexp.MustCompile(`\b([a-z][\w.]*(?:-[\w.]+)*)-[0-9a-hjkmnp-tv-z]{6}\b`), "$1-ID"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.Z]*`), "TIME"},
	{regexp.MustCompile(`\d+ images/s`), "N images/s"},
	{regexp.MustCompile(`images/s +\d+`), "images/s N"},
	{regexp.MustCompile(`\b\d+(\.\d+)? (s|ms)\b`), "DURATION"},
	{regexp.MustCompile(`(%) +\d+\.\d$`), "$1 SECONDS"}, // the last column of a run's epochs
	{regexp.MustCompile(`^real\s.*`), "real"},
	{regexp.MustCompile(`\(partials: .*\)`), "(partials)"},
	{regexp.MustCompile(`\d+\.\d{3} +\d+\.\d{3} +w\d .*$`), "SECONDS TOOK WORKERS"}, // of a ledger
	{regexp.MustCompile(`[ \t]+`), " "},
}

func plain(line string) string {
	for _, v := range varying {
		line = v.what.ReplaceAllString(line, v.name)
	}
	return strings.TrimSpace(line)
}

// matches reports whether a line of output is the shown one, in which … stands for any text.
func matches(shown, line string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(plain(shown)), "…", ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(plain(line))
}

// missing returns the first shown line that did not come out, in the order shown.
// Lines may be left out, and … stands for them.
func missing(shown []string, out string) (string, bool) {
	lines := strings.Split(out, "\n")
	for _, want := range shown {
		if p := plain(want); p == "" || p == "…" {
			continue
		}
		found := false
		for len(lines) > 0 && !found {
			found = matches(want, lines[0])
			lines = lines[1:]
		}
		if !found {
			return plain(want), true
		}
	}
	return "", false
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
