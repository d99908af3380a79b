// Package manual tests that README and docs tell the truth: it runs the commands that
// they show and compares what comes out, follows their links, and finds their messages in
// the source.
//
// A block marked console is run. Output that needs outside data, or that depends on the machine,
// goes into a block marked text, of which only the commands and flags are checked.
// If a guide opens with such a block, the script that tests its system compares it: see CheckOpening.
package manual

import (
	"errors"
	"fmt"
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

// varying is what two runs of a command need not share: names of jobs, times, speeds.
var varying = []struct {
	what *regexp.Regexp
	name string
}{
	{regexp.MustCompile(`\b([a-z][\w.]*(?:-[\w.]+)*)-[0-9a-hjkmnp-tv-z]{6}\b`), "$1-ID"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.Z]*`), "TIME"},
	{regexp.MustCompile(`\b10\.0\.0\.1:`), "127.0.0.1:"}, // the manual's first machine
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

// hasOutput reports whether the page shows anything that can be compared.
func (s step) hasOutput() bool { return strings.Trim(strings.Join(s.shown, ""), "…?") != "" }

// CheckOpening compares what a command has printed with the first block of a guide.
// That block must show a command that ends with the given one, and some of its output.
func CheckOpening(guide, command, printed string) error {
	all := blocks(guide)
	if len(all) == 0 {
		return errors.New("the guide has no block")
	}
	steps := all[0].steps()
	i := slices.IndexFunc(steps, func(s step) bool { return strings.HasSuffix(s.command, command) && s.hasOutput() })
	if i < 0 {
		return fmt.Errorf("the first block does not show `%s` with its output", command)
	}
	if line, lacks := missing(steps[i].shown, printed); lacks {
		return fmt.Errorf("line %d: `%s` does not print\n%s\nbut\n%s", steps[i].line, command, line, printed)
	}
	return nil
}
