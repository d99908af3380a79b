package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/text/layout"
)

// fitHelp wraps the help of all commands to the width of stdout.
func fitHelp(root *cobra.Command) {
	help, usage := root.HelpFunc(), root.UsageTemplate()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		width := layout.Page(c.OutOrStdout())
		c.Long, c.Example = refilled(c.Long, width), continued(c.Example, width)
		c.SetUsageTemplate(strings.NewReplacer(
			".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", width),
			"for more information about", "for more about").Replace(usage))
		help(c, args)
	})
}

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
