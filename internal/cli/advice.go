package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

var (
	backquoted  = regexp.MustCompile("`[^`]*`")
	advisedFlag = regexp.MustCompile(`(?:^|[ (])--([a-z][a-z0-9-]*)`)
)

// placed returns what to add to a message of c that advises flags which c lacks. Such messages
// come from code that several commands share, and from other processes. args are the user's
// words, which a message may repeat. programs are the commands to search besides c's own.
func placed(c *cobra.Command, message string, args []string, programs ...*cobra.Command) (more string) {
	seen := strings.Join(args, " ") + " "
	for _, match := range advisedFlag.FindAllStringSubmatch(backquoted.ReplaceAllString(message, ""), -1) {
		name := match[1]
		if c.Flag(name) != nil || strings.Contains(seen, "--"+name+" ") {
			continue
		}
		seen += "--" + name + " "
		owners, key := ownersOf(name, append(programs, c.Root()))
		lacks := fmt.Sprintf("; `%s` has no --%s: ", c.CommandPath(), name)
		switch {
		case key != "" && c.Flag("set") != nil:
			more += lacks + "use --set " + key + "=VALUE"
		case strings.Contains(message, variable(name)):
			more += lacks + "set " + variable(name)
		case len(owners) > 0 && !slices.ContainsFunc(owners, func(o string) bool { return strings.Contains(message, "`"+o) }):
			more += lacks + "it is a flag of `" + strings.Join(owners, "`, `") + "`"
		}
	}
	return more
}

// ownersOf returns the commands that declare a flag, and the job file's key that it sets.
func ownersOf(name string, commands []*cobra.Command) (owners []string, key string) {
	for _, c := range commands {
		if f := c.LocalFlags().Lookup(name); f != nil && !f.Hidden {
			owners, key = append(owners, c.CommandPath()), cmp.Or(key, keyOf(f))
		}
		below, k := ownersOf(name, c.Commands())
		owners, key = append(owners, below...), cmp.Or(key, k)
	}
	return owners, key
}
