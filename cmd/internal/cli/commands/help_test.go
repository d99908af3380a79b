package commands

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/workercmd"
	"convoy/internal/text/layout"
	"convoy/keys"
)

// screenLines is the most that -h may print, at 80 columns.
const screenLines = 45

var programsByName = map[string]func() *cobra.Command{"coordinator": root, "worker": workercmd.Command}

// eachHelp visits the commands of both programs, without the help topics.
func eachHelp(t *testing.T, visit func(*cobra.Command)) {
	t.Setenv(client.AddressVariable, "") // help shows them as defaults
	t.Setenv(keys.Variable, "")
	for _, program := range programsByName {
		eachCommand(program(), func(c *cobra.Command) {
			if c.Runnable() {
				visit(c)
			}
		})
	}
}

// helpOf returns what a command line prints at a width. It must succeed.
func helpOf(t *testing.T, width int, line string) string {
	t.Helper()
	var out strings.Builder
	words, screen := strings.Fields(line), layout.Fitted(&out)
	screen.Width = width
	if c := programsByName[words[0]](); words[0] == "worker" {
		must(t, cli.Execute(t.Context(), c, words[1:], screen, screen))
	} else {
		must(t, execute(t.Context(), c, words[1:], screen, screen))
	}
	return out.String()
}

var flagRow = regexp.MustCompile(`(?m)^  (?:-\w, |    )(--[\w-]+)(?: \S+)?   `)

// flagsIn returns the flags that a help describes, in its order.
func flagsIn(help string) (names []string) {
	for _, m := range flagRow.FindAllStringSubmatch(help, -1) {
		names = append(names, m[1])
	}
	return names
}

// TestShortHelpFitsAScreen also fails for a common flag that does not exist.
// TestAdviceExists checks the flags in examples.
func TestShortHelpFitsAScreen(t *testing.T) {
	eachHelp(t, func(c *cobra.Command) {
		path := c.CommandPath()
		short, whole := helpOf(t, 80, path+" -h"), helpOf(t, 80, path+" --help")
		if n := strings.Count(short, "\n"); n > screenLines {
			t.Errorf("%s -h has %d lines, want at most %d: name fewer flags with help.Common, or shorten the first paragraph", path, n, screenLines)
		}
		if slices.ContainsFunc(strings.Split(short, "\n"), func(line string) bool { return layout.Width(line) > 80 }) {
			t.Errorf("%s -h is wider than 80 columns:\n%s", path, short)
		}
		if short == whole {
			return
		}
		if !strings.HasSuffix(short, path+" --help\" for the details and all flags.\n") {
			t.Errorf("%s -h does not point to --help:\n%s", path, short)
		}
		if _, rest, found := strings.Cut(whole, "\nFlags:\n"); found {
			ungrouped, _, _ := strings.Cut(rest, "\n\n")
			t.Errorf("%s: add %v to a help.Group", path, flagsIn(ungrouped))
		}
	})
}

func TestWholeHelpHasEachFlagAndCommandOnce(t *testing.T) {
	eachHelp(t, func(c *cobra.Command) {
		whole := helpOf(t, 80, c.CommandPath()+" --help")
		got := slices.DeleteFunc(flagsIn(whole), func(name string) bool { return name == "--help" })
		var want []string
		for _, flags := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
			flags.VisitAll(func(f *pflag.Flag) {
				if !f.Hidden {
					want = append(want, "--"+f.Name)
				}
			})
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s --help has %v, want %v", c.CommandPath(), got, want)
		}
		for _, sub := range c.Commands() {
			if n := strings.Count(whole, " "+sub.Short+"\n"); n != 1 {
				t.Errorf("%s --help lists %s %d times", c.CommandPath(), sub.Name(), n)
			}
		}
	})
}

func TestShortHelpOfTheFirstCommands(t *testing.T) {
	for command, first := range map[string][]string{
		"train": {"--data", "--pretrained"}, "job submit": {"--data", "--pretrained"}, "model predict": {"--out"},
	} {
		short := helpOf(t, 80, "coordinator "+command+" -h")
		_, examples, _ := strings.Cut(short, "Examples:\n")
		if n := strings.Count(examples, "  coordinator "+command); n != 3 || !slices.Equal(flagsIn(short)[:len(first)], first) {
			t.Errorf("%s -h: want three examples, and %v first:\n%s", command, first, short)
		}
	}
}

func TestShortHelpHasTheMainHyperparameters(t *testing.T) {
	for _, command := range []string{"train", "job submit"} {
		shown := flagsIn(helpOf(t, 80, "coordinator "+command+" -h"))
		for _, flag := range []string{"--epochs", "--batch", "--lr"} {
			if !slices.Contains(shown, flag) {
				t.Errorf("%s -h lacks %s", command, flag)
			}
		}
	}
}

func TestComparingCommandsNameEachOther(t *testing.T) {
	commands := []string{"coordinator model compare", "coordinator job compare", "coordinator job diff"}
	for _, command := range commands {
		short := strings.Join(strings.Fields(helpOf(t, 80, command+" -h")), " ")
		for _, other := range commands {
			if !strings.Contains(short, other) {
				t.Errorf("%s -h does not name %s", command, other)
			}
		}
	}
}

func TestWaysToAskForHelp(t *testing.T) {
	for same, lines := range map[string][]string{
		"train -h":          {"-h train", "train --data photos -h", "train -h --epochs 2", "train --pretrained -h", "train -h -- --help"},
		"train --help":      {"help train", "--help train", "train -h --help", "train --help=true"},
		"job submit -h":     {"job -h submit", "job submit job.yaml -h"},
		"job submit --help": {"help job submit"},
		"-h":                {""},
		"--help":            {"help"},
		"job -h":            {"job"},
	} {
		want := helpOf(t, 80, "coordinator "+same)
		for _, line := range lines {
			if got := helpOf(t, 80, "coordinator "+line); got != want {
				t.Errorf("%q differs from %q:\n%s", line, same, got)
			}
		}
	}
}
