// Package help prints the help of commands. As in uv and ripgrep, -h fits a screen and --help has
// everything.
//
// A flag gets its Group where it is defined, and a large command names its Common flags.
// tools/man parses the headings of --help, which end in "flags:" or "commands:".
package help

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/text/layout"
)

// Install gives root and the commands below it this help, wrapped to the width of stdout.
func Install(root *cobra.Command) {
	// cobra would add the flag only after finding the command, and so take the train
	// of `coordinator -h train` for a value.
	var flags pflag.FlagSet
	flags.BoolP("help", "h", false, "show help: -h fits a screen, and --help has everything")
	flags.Lookup("help").Annotations = map[string][]string{cobra.FlagSetByCobraAnnotation: {"true"}} // ends completion
	General.Add(&flags, "help")
	root.PersistentFlags().AddFlagSet(&flags)
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		p := page{c, layout.Page(c.OutOrStdout())}
		parts := p.whole
		if _, large := c.Annotations[commonAnnotation]; large && !wantsAll(root, args) {
			parts = p.short
		}
		c.Println(strings.Join(slices.DeleteFunc(parts(), func(part string) bool { return part == "" }), "\n\n"))
	})
}

// wantsAll reports whether the user typed --help or `help COMMAND`. pflag does not tell
// --help from -h.
func wantsAll(root *cobra.Command, args []string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	byFlag := slices.ContainsFunc(args, func(arg string) bool { return arg == "--help" || strings.HasPrefix(arg, "--help=") })
	byCommand := slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return c.CalledAs() == "help" })
	return byFlag || byCommand
}

// A page is the help of a command at a width. Its methods return parts, which may be empty.
type page struct {
	*cobra.Command
	width int
}

// shortExamples is the number of examples in -h.
const shortExamples = 3

// example matches a command with its continuation lines.
var example = regexp.MustCompile(`(?:.*\\\n)*.+`)

func (p page) short() []string {
	summary, _, _ := strings.Cut(p.description(), "\n\n")
	examples := strings.Join(example.FindAllString(p.Example, shortExamples), "\n")
	more := refilled(fmt.Sprintf("Use \"%s --help\" for the details and all flags.", p.CommandPath()), p.width)
	return slices.Concat([]string{summary, p.usage(), p.examples(examples)}, p.commands(), []string{p.commonFlags(), strings.TrimSpace(p.below() + "\n" + more)})
}

func (p page) whole() []string {
	parts := slices.Concat([]string{p.description(), p.usage(), p.examples(p.Example)}, p.commands(), []string{p.commonFlags()})
	byGroup, common := map[Group][]*pflag.Flag{}, commonOf(p.Command)
	p.Flags().SortFlags = false // related flags are defined together
	p.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(common, f.Name) {
			byGroup[groupOf(f)] = append(byGroup[groupOf(f)], f)
		}
	})
	for _, g := range groups {
		parts = append(parts, p.flags(g.heading(), byGroup[g]))
	}
	return append(parts, p.topics(), p.below())
}

// below points to the help of the subcommands.
func (p page) below() string {
	if !p.HasAvailableSubCommands() {
		return ""
	}
	return refilled(fmt.Sprintf("Use \"%s [command] -h\" for more about a command.", p.CommandPath()), p.width)
}

func (p page) description() string {
	return refilled(strings.TrimSpace(cmp.Or(p.Long, p.Short)), p.width)
}

func (p page) usage() string {
	var lines string
	if p.Runnable() {
		lines = "  " + p.UseLine() + "\n"
	}
	if p.HasAvailableSubCommands() {
		lines += "  " + p.CommandPath() + " [command]"
	}
	return section("Usage", lines)
}

func (p page) examples(text string) string { return section("Examples", continued(text, p.width)) }

// commands returns the lists of subcommands.
func (p page) commands() (parts []string) {
	rows := map[string]string{}
	for _, c := range slices.SortedStableFunc(slices.Values(p.Commands()), func(a, b *cobra.Command) int { return positionOf(a) - positionOf(b) }) {
		if c.IsAvailableCommand() || c.Name() == "help" {
			rows[c.GroupID] += fmt.Sprintf("  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
		}
	}
	for _, g := range p.Groups() {
		parts = append(parts, section(g.Title, rows[g.ID]))
	}
	return append(parts, section("Available Commands", rows[""]))
}

func (p page) topics() string {
	var rows string
	for _, c := range p.Commands() {
		if c.IsAdditionalHelpTopicCommand() {
			rows += "  " + c.CommandPath() + "   " + c.Short + "\n"
		}
	}
	return section("Additional help topics", rows)
}

func (p page) commonFlags() string {
	var list []*pflag.Flag
	for _, name := range commonOf(p.Command) {
		f := p.Flag(name)
		if f == nil || f.Hidden {
			panic(fmt.Sprintf("%s has no --%s, which it names as a common flag", p.CommandPath(), name))
		}
		list = append(list, f)
	}
	return p.flags("Common flags", list)
}

func (p page) flags(heading string, list []*pflag.Flag) string {
	var set pflag.FlagSet // unlike NewFlagSet's, it keeps the order
	for _, f := range list {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = plainSwitch{f.Value}
		}
		set.AddFlag(&shown)
	}
	return section(heading, set.FlagUsagesWrapped(p.width))
}

// plainSwitch hides a value's method IsBoolFlag, so that pflag prints --yes instead of --yes[=true|false].
type plainSwitch struct{ pflag.Value }

// section returns lines under a heading, or "" if there are none.
func section(heading, lines string) string {
	if lines == "" {
		return ""
	}
	return heading + ":\n" + strings.TrimRight(lines, "\n")
}
