package help

import (
	"regexp"
	"strings"

	"convoy/internal/text/layout"
)

// paragraph matches lines of prose. Indented lines are tables or code.
var paragraph = regexp.MustCompile(`(?m)^\S.*(\n\S.*)*`)

// refilled breaks the lines of each paragraph again if one of them is too wide.
func refilled(text string, width int) string {
	return paragraph.ReplaceAllStringFunc(text, func(p string) string {
		if layout.Lines(p, width) == p {
			return p
		}
		return strings.Join(layout.Wrap(strings.ReplaceAll(p, "\n", " "), width), "\n")
	})
}

// continued breaks long commands before a flag, as a shell allows.
func continued(commands string, width int) string {
	var lines []string
	for line := range strings.SplitSeq(commands, "\n") {
		for layout.Width(line) > width {
			at := strings.LastIndex(layout.Cut(line, width), " -")
			if at < 0 || strings.TrimSpace(line[:at]) == "" {
				break
			}
			lines, line = append(lines, line[:at]+` \`), "     "+line[at:]
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
