package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/cluster/bus"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// This file finds the command that a wrong command line probably means. It knows only the tree of
// commands, so a new command needs no entry here.

// withVersionCommand replaces a leading --version, which most programs have, by the command `version`.
func withVersionCommand(args []string) []string {
	if len(args) > 0 && args[0] == "--version" {
		return append([]string{"version"}, args[1:]...)
	}
	return args
}

// misplaced returns an error with the command line that args probably mean, or nil if it knows none.
// Call it only for arguments that have run no command.
func misplaced(root *cobra.Command, args []string) error {
	c, rest, err := root.Find(args)
	if err != nil {
		return nil
	}
	switch at := firstOperand(c, rest); {
	case c.HasSubCommands() && at >= 0 && c.ValidateArgs(rest[at:at+1]) != nil: // `job sweep` also takes a file
		word, rest := rest[at], slices.Delete(slices.Clone(rest), at, at+1)
		meant := commandsLike(c, word)
		if len(meant) == 0 {
			return nil
		}
		if fitting := accepting(meant, rest); len(fitting) > 0 {
			meant = fitting
		}
		return fmt.Errorf("unknown command %q for %q (did you mean %s?)", word, c.CommandPath(), commandLines(meant, rest))
	case c.Parent() == root && len(rest) > 0 && !accepts(c, rest): // such as `serve RUN` for `model serve RUN`
		if meant := accepting(named(commandsBelow(root), c.Name()), rest); len(meant) > 0 {
			return fmt.Errorf("%q does not take these arguments (did you mean %s?)", c.CommandPath(), commandLines(meant, rest))
		}
	}
	return nil
}

// noteMisplacedHelp names the command whose help args probably ask for. If a command is unknown,
// cobra shows the help of its group without an error.
func noteMisplacedHelp(root *cobra.Command, args []string) {
	if err := misplaced(root, args); err != nil {
		Note(root, printable.Error(err))
	}
}

// firstOperand returns the index of the first argument that is neither a flag nor a flag's value, or
// -1. Like cobra, it assumes that an unknown flag has a value.
func firstOperand(c *cobra.Command, args []string) int {
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		switch arg := args[i]; {
		case !strings.HasPrefix(arg, "-"):
			return i
		case strings.Contains(arg, "="):
		case flagOf(c, arg) == nil || takesNext(c, arg):
			i++
		}
	}
	return -1
}

// commandsLike returns the commands of the whole program whose name is most like a word that was
// typed after a group. If the group has such a command itself, it returns only that one.
func commandsLike(group *cobra.Command, word string) []*cobra.Command {
	own := lists.Where(group.Commands(), (*cobra.Command).IsAvailableCommand)
	all := slices.Concat(own, commandsBelow(group.Root())) // the first of equally close names wins
	names := lists.Map(all, (*cobra.Command).Name)
	sharesStem := func(name string) bool {
		return len(word) > 1 && strings.HasPrefix(name, word) || strings.HasPrefix(word, name)
	}
	isTwoEditsAway := func(name string) bool { return text.EditDistance(word, name) <= 2 }
	name := cmp.Or(text.ClosestWord(word, names), lists.Find(names, sharesStem), lists.Find(names[:len(own)], isTwoEditsAway))
	if inGroup := named(own, name); len(inGroup) > 0 {
		return inGroup
	}
	return named(all, name)
}

// commandsBelow returns the commands at all levels below c that the help lists.
func commandsBelow(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range lists.Where(c.Commands(), (*cobra.Command).IsAvailableCommand) {
		all = append(append(all, sub), commandsBelow(sub)...)
	}
	return all
}

func named(commands []*cobra.Command, name string) []*cobra.Command {
	return lists.Where(commands, func(c *cobra.Command) bool { return c.Name() == name })
}

func accepting(commands []*cobra.Command, args []string) []*cobra.Command {
	return lists.Where(commands, func(c *cobra.Command) bool { return accepts(c, args) })
}

// accepts reports whether c has the flags in args, and takes the other arguments. It sets no flag.
func accepts(c *cobra.Command, args []string) bool {
	flags := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	flags.AddFlagSet(c.LocalFlags())
	flags.AddFlagSet(c.InheritedFlags())
	err := flags.ParseAll(args, func(*pflag.Flag, string) error { return nil })
	return err == nil && c.ValidateArgs(flags.Args()) == nil
}

// secretValue matches the flags whose values must not get into a log, each with its value.
var secretValue = regexp.MustCompile(`(--(?:token|webhook)[ =])\S+`)

// commandLines writes each command with the user's arguments, so that it can be pasted. It hides secrets.
func commandLines(commands []*cobra.Command, args []string) string {
	return lists.Or(lists.Map(commands, func(c *cobra.Command) string {
		line := platform.Command(append(strings.Fields(c.CommandPath()), args...)...)
		return "`" + secretValue.ReplaceAllString(bus.RedactCredentials(line), "${1}…") + "`"
	}))
}
